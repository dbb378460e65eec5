import type { Command } from "commander";
import { isRelightError, type RelightError } from "../errors.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { resolveAccountSettings } from "../jetstream/connection/resolve-system-settings.ts";
import { openSettingsSession } from "../jetstream/connection/settings-session.ts";
import type { Session } from "../jetstream/session.ts";
import { nameOfAccount } from "./open-cluster-session.ts";
import { accountFlags } from "./options/account-options.ts";
import { connectionFlags } from "./options/connection-options.ts";
import { printMessage } from "./output/print-text.ts";
import { reportPending } from "./report-pending.ts";

/** Connections to the ordinary account and to further ones. */
export interface AccountSessions extends AsyncDisposable {
  readonly sessions: readonly Session[];
  /** Those that could not be connected to, by the name of their context or credentials. */
  readonly unreachable: readonly { readonly account: string; readonly error: RelightError }[];
}

/**
 * Connects to every account that the flags name. If none can be reached, it throws the first account's error. Also
 * throws CONTEXT_INVALID, CREDENTIALS_INVALID, USAGE and CANCELLED.
 */
export async function openAccountSessions(command: Command, signal: AbortSignal): Promise<AccountSessions> {
  const ordinary = resolveConnectionSettings(connectionFlags(command));
  const all = [ordinary, ...resolveAccountSettings(accountFlags(command), ordinary)];
  await using opening = new AsyncDisposableStack();
  const sessions: Session[] = [];
  const unreachable: AccountSessions["unreachable"][number][] = [];
  for (const settings of all) {
    for (const warning of settings.warnings) printMessage(`relight: ${warning}\n`);
    try {
      const session = opening.use(await openSettingsSession(settings, { signal }));
      await reportPending(session.api);
      sessions.push(session);
    } catch (error) {
      if (!isRelightError(error) || signal.aborted || /INVALID|USAGE/.test(error.code)) throw error;
      const account = settings === ordinary && !settings.contextName ? "the ordinary account" : nameOfAccount(settings);
      unreachable.push({ account, error });
    }
  }
  const [first] = unreachable;
  if (first && sessions.length === 0) throw first.error;
  const resources = opening.move();
  return { sessions, unreachable, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}
