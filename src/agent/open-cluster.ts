import type { ClusterSession } from "../cluster/apply/cluster-session.ts";
import { connect } from "../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { orAnnouncedServers } from "../jetstream/connection/with-announced-servers.ts";
import { openAccount } from "./agent-host.ts";
import { type AgentSettings, accountEnvironment } from "./configuration/settings.ts";

/**
 * Connects to the cluster with a user of the system account, if there is one, and with all accounts that can be
 * reached. `told`: servers that an earlier connection was told of. Throws what connecting throws.
 */
export async function openCluster(
  { accounts, systemContext }: Pick<AgentSettings, "accounts" | "systemContext">,
  told: readonly string[],
  signal: AbortSignal,
): Promise<ClusterSession> {
  await using opening = new AsyncDisposableStack();
  const settings =
    systemContext === undefined
      ? undefined
      : resolveConnectionSettings({ context: systemContext }, accountEnvironment());
  const system =
    settings &&
    (await orAnnouncedServers(
      settings,
      () => told,
      (to) => connect(to, { signal }),
    ));
  opening.defer(() => system?.close());
  const sessions = [];
  for (const account of accounts) {
    // An account that cannot be reached has an alarm of its own.
    const session = await openAccount(account, signal).catch(() => undefined);
    if (session) sessions.push(opening.use(session));
  }
  const [session, ...others] = sessions;
  const resources = opening.move();
  return { session, account: session?.api, others, system, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}
