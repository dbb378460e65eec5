import { askOne, type SystemLink } from "./system-requests.ts";

/** An import of an account, as in its JWT. Source: github.com/nats-io/jwt `imports.go`. */
export interface AccountImport {
  readonly type?: string;
  readonly account?: string;
  readonly subject?: string;
  readonly local_subject?: string;
  /** The older way: a service is then asked at `subject`, and its exporter gets `to`. */
  readonly to?: string;
}

/** Asks a server, by default the connected one. It also knows accounts without a JWT. Throws what `askOne` throws. */
export async function readImports(
  link: SystemLink,
  account: string,
  serverId = link.system.info?.server_id ?? "",
): Promise<readonly AccountImport[]> {
  type Answer = { readonly account_detail?: { readonly imports?: readonly AccountImport[] } };
  const answer = await askOne<Answer>(link, serverId, "ACCOUNTZ", { account });
  return answer.account_detail?.imports ?? [];
}
