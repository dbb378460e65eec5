import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { calloutOf, claimsOf, isExpiredJwt } from "./account-jwt.ts";
import { splitIdentity } from "./site.ts";

export const calloutHint = `The account has an auth callout, which decides where its users land. Give a user that it puts into the account, with ${Flag.accountCreds}, ${Flag.accountContext} or ${Flag.credentialsCommand}.`;

/** A server gives no reason for what it does with a user, but the account's JWT often does. Pure. */
export function explainRefusal(
  error: RelightError,
  { id, jwt }: { readonly id: string; readonly jwt: string | undefined },
  now: number,
): RelightError {
  const { code, context } = error;
  const explained = (hint: string, message = error.message): RelightError =>
    new RelightError(code, message, { cause: error, context, hint });
  if (jwt === undefined || context.userHasExpired) return error;
  const { account: landed } = splitIdentity(String(context.reached ?? id));
  if (landed !== id) {
    return calloutOf(jwt) ? explained(calloutHint, `its auth callout puts the user into the account ${landed}`) : error;
  }
  // A server waits for a callout that does not answer, often for longer than its client does.
  const isSilent = code === "CONNECT_FAILED" && (error.cause as Error | undefined)?.name === "TimeoutError";
  if (code !== "AUTH_FAILED" && !(isSilent && calloutOf(jwt))) return error;
  if (isExpiredJwt(jwt, now)) {
    return explained("The account's JWT has expired. Issue it again with the operator's key, and push it.");
  }
  if (calloutOf(jwt)) return explained(`${calloutHint} Its service must be running.`);
  const revokedUntil = (claimsOf(jwt).nats?.revocations as Record<string, number> | undefined)?.["*"] ?? 0;
  if (revokedUntil * 1_000 >= now) {
    return explained("The account's JWT revokes all users, also new ones. Remove that revocation, and push the JWT.");
  }
  return explained(
    "Check the account's signing key or user, and the auth callout if one places the user. If the account was deleted from these servers, restart them, or issue its JWT again and push it.",
  );
}
