import { idOfKey } from "../connection/post-quantum.ts";
import { claimsOf } from "./account-jwt.ts";

/** The keys that may sign for an operator or account, as the `iss` of a JWT names them. */
export function signersOf(jwt: string): readonly string[] {
  const { sub, nats } = claimsOf(jwt);
  const listed = (nats?.signing_keys ?? []).map((one) => (typeof one === "string" ? one : one.key));
  return [nats?.public_key || sub, ...listed].flatMap((key) => (key ? idOfKey(key) : []));
}

/** Whether one of these operators has signed an account's JWT. */
export function isSignedByOperator(jwt: string, operators: readonly string[]): boolean {
  return operators.flatMap(signersOf).includes(claimsOf(jwt).iss ?? "");
}
