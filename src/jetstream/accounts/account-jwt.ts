import { jsonIn } from "../../formats/json/server-json.ts";

interface Rule {
  readonly allow?: readonly string[] | null;
  readonly deny?: readonly string[] | null;
}

/** A signing key whose users all get the permissions of its template. */
export interface ScopedKey {
  readonly key: string;
  readonly role?: string;
  readonly template?: { readonly pub?: Rule; readonly sub?: Rule };
}

/** The claims of an operator's, account's or user's JWT, as far as Relight reads them. */
export interface Claims {
  readonly sub?: string;
  readonly iss?: string;
  readonly name?: string;
  /** When it was issued, in seconds. */
  readonly iat?: number;
  readonly exp?: number;
  readonly nats?: {
    readonly signing_keys?: readonly (string | ScopedKey)[] | null;
    readonly issuer_account?: string;
    readonly [other: string]: unknown;
  };
}

/** Checks no signature, which is the server's task. What cannot be read has no claims. */
export const claimsOf = (jwt: string): Claims =>
  jsonIn<Claims | null>(Buffer.from(jwt.split(".")[1] ?? "", "base64url").toString()) ?? {};

/** The public key of the account that a user's JWT belongs to. */
export function accountOfUser(jwt: string): string | undefined {
  const { iss, nats } = claimsOf(jwt);
  return nats?.issuer_account ?? iss;
}

/** Whether the first JWT was issued before the second. */
export const isOlderJwt = (one: string, other: string): boolean =>
  (claimsOf(one).iat ?? 0) < (claimsOf(other).iat ?? 0);

export const isExpiredJwt = (jwt: string, now: number): boolean =>
  (claimsOf(jwt).exp || Number.POSITIVE_INFINITY) * 1_000 <= now;
