import type { NatsConnection } from "@nats-io/nats-core";
import type { SessionNeeds } from "../../jetstream/accounts/account-access.ts";
import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import type { FailedAccount } from "../../jetstream/accounts/in-each-account.ts";
import type { Logins } from "../../jetstream/accounts/logins.ts";
import { OpenAccounts } from "../../jetstream/accounts/open-accounts.ts";
import { accountIdentity, type SiteAccount, type SiteSurvey, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { Context } from "../../system/context.ts";
import type { UnopenedAccount } from "../state/cluster-state.ts";
import type { ClusterSession } from "./cluster-session.ts";

export interface OpenCluster extends ClusterSession {
  /** The given users that could not connect. With all accounts, `unopened` has the failures. */
  readonly unreachable: readonly FailedAccount[];
}

/**
 * Connects to the system account and to every account that can be reached. Throws what `OpenAccounts.open` throws, and
 * the first user's error if there is no connection at all.
 */
export async function openCluster(context: Context, logins: Logins, needs: SessionNeeds): Promise<OpenCluster> {
  const accounts = await OpenAccounts.open(context, logins, { ...needs, choose: accountsOfCluster });
  const { site, system, sessions, unreachable } = accounts;
  if (!system && sessions.length === 0) throw unreachable[0]?.error;
  // Backups that name no account are attributed to the primary account. With --all-accounts (`site`), there is none.
  const firstUser = site ? undefined : sessions.find(({ account }) => account === logins.users[0]?.label);
  const primary = system ? firstUser : sessions[0];
  return {
    session: primary?.session,
    account: primary?.session.api,
    unreachable: site ? [] : unreachable,
    get system() {
      return accounts.system;
    },
    get others() {
      return accounts.sessions.filter((account) => account !== primary).map(({ session }) => session);
    },
    get unopened() {
      return site && accounts.unreachable.map(unopenedAccount);
    },
    get jwts() {
      return accounts.site?.survey.accounts;
    },
    get names() {
      return accounts.site?.names;
    },
    findAccounts: site && (() => accounts.refresh(context)),
    [Symbol.asyncDispose]: () => accounts[Symbol.asyncDispose](),
  };
}

const unopenedAccount = ({ account, error }: FailedAccount): UnopenedAccount => ({
  account: splitIdentity(account).account,
  reason: error.message,
  hint: error.hint,
});

/** The accounts in the domain of the cluster that the system account is connected to. */
function accountsOfCluster({ accounts, servers, systemAccount }: SiteSurvey, system: NatsConnection): string[] {
  const connectedServer = (system.info ?? {}) as { domain?: string; jetstream?: boolean };
  const jetStreamServer = connectedServer.jetstream
    ? connectedServer
    : servers.find(({ jetstream, cluster }) => jetstream && cluster);
  const domain = jetStreamServer?.domain ?? null;
  return accounts
    .filter((account) => account.id !== systemAccount && mayHaveStreams(account, domain))
    .map(({ id }) => accountIdentity(id, domain));
}

/** If all of an account's streams were on a dead server, only its JWT shows that it uses JetStream. */
function mayHaveStreams({ domains, jwt }: SiteAccount, domain: string | null): boolean {
  const limits = (claimsOf(jwt ?? "").nats?.limits ?? {}) as Readonly<Record<string, unknown>>;
  const hasJetStreamLimits = Boolean(
    limits.disk_storage || limits.mem_storage || Object.keys(limits.tiered_limits ?? {})[0],
  );
  return hasJetStreamLimits || domains.some((usage) => usage.domain === domain);
}
