import { NoRespondersError } from "@nats-io/nats-core";
import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Asked, mayHaveCallout } from "../landing.ts";
import { accountOfUser, calloutOf, claimsOf } from "./account-jwt.ts";
import { askOne, type SystemLink } from "./system-requests.ts";

/** The account in which the system account sees a connection. Undefined if it may not ask, or gets no answer. */
export async function accountSeenBySystem(link: SystemLink, { info }: Asked): Promise<string | undefined> {
  const { server_id: server, client_id: cid } = info ?? {};
  if (server === undefined || cid === undefined) return undefined;
  type Listed = { readonly connections?: readonly { readonly cid: number; readonly account?: string }[] | null };
  const listed = await askOne<Listed>(link, server, "CONNZ", { cid, auth: true }).catch(ignoring());
  const found = listed?.connections?.find((one) => one.cid === cid);
  // A server does not name its default account.
  return found && (found.account ?? "$G");
}

/**
 * The account in a user's JWT, if no auth callout can have chosen another one. `accountJwt`: that of this account. A
 * server that asks for no credentials ignores the JWT.
 */
export function accountByJwt(connection: Asked, userJwt: string | undefined, accountJwt?: string): string | undefined {
  if (userJwt === undefined || !connection.info?.auth_required) return undefined;
  if (!mayHaveCallout(connection)) return accountOfUser(userJwt);
  if (accountJwt === undefined) return undefined;
  const callout = calloutOf(accountJwt);
  return !callout || callout.auth_users?.includes(claimsOf(userJwt).sub ?? "") ? accountOfUser(userJwt) : undefined;
}

/**
 * Throws NO_CREDENTIALS if a user's server is known to be none of those of the system account. Accounts of two
 * installations can have the same names, so the account proves nothing.
 */
export async function requireSameServers({ system, timeoutMs }: SystemLink, { info }: Asked): Promise<void> {
  const isNear = info?.server_id === system.info?.server_id || (info?.cluster && info.cluster === system.info?.cluster);
  // A leaf node in a domain of its own, or without JetStream, need not share the system account.
  if (!info?.jetstream || isNear || Reflect.get(info, "domain") !== Reflect.get(system.info ?? {}, "domain")) return;
  const isUnknown = await system.request(`$SYS.REQ.SERVER.${info.server_id}.VARZ`, "", { timeout: timeoutMs }).then(
    () => false,
    (error: Error) => error.cause instanceof NoRespondersError,
  );
  if (!isUnknown) return;
  const own = info.server_name;
  const other = system.info?.server_name;
  throw new RelightError(
    "NO_CREDENTIALS",
    `the system account (connected to ${other}) cannot see server ${own}, which the regular user is connected to`,
    {
      hint: `Make sure that ${Flag.context} and ${Flag.systemContext} point to the same servers.`,
    },
  );
}
