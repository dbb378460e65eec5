import { ignoring } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import type { Session } from "../session.ts";
import { claimsOf } from "./account-jwt.ts";
import { isAccountKey } from "./account-key.ts";
import { answerIn, askOne, gather, type SystemLink } from "./system-requests.ts";

interface AccountReport {
  readonly account_detail?: { readonly jwt?: string; readonly client_connections?: number };
}

/** How long to wait for another server's response. */
const quietMs = 200;

/**
 * How many more connections Relight should open in an account: half of the free ones, so that applications can still
 * connect, and at least one. Undefined if the account has no limit, or if the limit is unknown: servers report only the
 * limit in an account's JWT, and only to the system account. Never throws a RelightError.
 */
export async function countSpareConnections(
  { signal, clock }: Context,
  { api, borrowSystem }: Session,
  account: string,
): Promise<number | undefined> {
  if (!borrowSystem || !isAccountKey(account)) return undefined;
  await using borrowed = await borrowSystem({ signal, clock }).catch(ignoring());
  if (!borrowed) return undefined;
  const link = { system: borrowed.connection, timeoutMs: api.timeoutMs, signal, clock };
  const free = await queryServers(link, api.connection.info?.server_id ?? "", account).catch(ignoring());
  return free === undefined ? undefined : Math.max(1, Math.floor(free / 2));
}

async function queryServers(link: SystemLink, serverId: string, account: string): Promise<number | undefined> {
  const local = await askOne<AccountReport>(link, serverId, "ACCOUNTZ", { account });
  const limits = claimsOf(local.account_detail?.jwt ?? "").nats?.limits as { readonly conn?: number } | undefined;
  if (limits?.conn === undefined || limits.conn < 0) return undefined;
  // The limit applies to the whole cluster, but each server reports only its own connections.
  const replies = await gather(link, "$SYS.REQ.SERVER.PING.ACCOUNTZ", () => quietMs, JSON.stringify({ account }));
  const reports = replies.map((reply) => answerIn<{ readonly data?: AccountReport }>(reply).data);
  const total = reports.reduce((sum, report) => sum + countClients(report), 0);
  return Math.max(0, limits.conn - Math.max(total, countClients(local)));
}

const countClients = (report: AccountReport | undefined): number => report?.account_detail?.client_connections ?? 0;
