import { type ConnectedAs, connectedAs } from "../connected-as.ts";
import type { JetStreamApi } from "../jetstream-api.ts";

/**
 * Returns the account's name in a repository: "APP", or "APP@hub" in the JetStream domain "hub". An account has
 * separate streams in each domain. The first part is empty if the server does not report the account.
 */
export async function accountName(api: JetStreamApi): Promise<string> {
  // Without the answer, all streams would be stored again under another name.
  return accountNameOf(await connectedAs(api, { timeoutMs: api.timeoutMs }));
}

/** Pure. */
export function accountNameOf({ account = "", server }: ConnectedAs): string {
  if (server.api === "$JS.API") return account;
  // The prefix of an imported API counts as a domain.
  return `${account}@${/^\$JS\.([^.]+)\.API$/.exec(server.api)?.[1] ?? server.api}`;
}
