import { connectedAs } from "../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

/**
 * The name under which a repository has the streams of a connection: "APP", or "APP@hub" in the JetStream domain "hub".
 * An account has other streams in each domain. The first part is empty if the server does not name the account.
 */
export async function accountName(api: JetStreamApi): Promise<string> {
  // Without the answer, all streams would be stored again under another name.
  const { account = "", server } = await connectedAs(api, { timeoutMs: api.timeoutMs });
  const domain = /^\$JS\.([^.]+)\.API$/.exec(server.api)?.[1];
  return nameInDomain(account, domain ?? (server.api === "$JS.API" ? undefined : server.api.replaceAll(".", "_")));
}

export const nameInDomain = (account: string, domain: string | null | undefined): string =>
  domain ? `${account}@${domain}` : account;
