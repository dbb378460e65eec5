import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { calloutOf, claimsOf, isExpiredJwt } from "./account-jwt.ts";
import { splitIdentity } from "./site.ts";

export const calloutHint = `This account uses auth callout. Use ${Flag.accountCreds}, ${Flag.accountContext} or ${Flag.credentialsCommand} to specify a user that the callout assigns to this account.`;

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
    return calloutOf(jwt) ? explained(calloutHint, `auth callout assigned the user to account ${landed}`) : error;
  }
  // A server waits for a callout that does not answer, often for longer than its client does.
  const isSilent = code === "CONNECT_FAILED" && (error.cause as Error | undefined)?.name === "TimeoutError";
  if (code !== "AUTH_FAILED" && !(isSilent && calloutOf(jwt))) return error;
  if (isExpiredJwt(jwt, now)) {
    return explained("The account JWT has expired. Reissue it with the operator key and push it to the servers.");
  }
  if (calloutOf(jwt)) return explained(`${calloutHint} Make sure that the callout service is running.`);
  const revokedUntil = (claimsOf(jwt).nats?.revocations as Record<string, number> | undefined)?.["*"] ?? 0;
  if (revokedUntil * 1_000 >= now) {
    return explained("The account JWT revokes all users, including new users. Remove the revocation and push the JWT.");
  }
  return explained(
    "Check the account's signing key or user, and the auth callout if there is one. If the account was deleted from these servers, restart the servers, or reissue and push the account JWT.",
  );
}
