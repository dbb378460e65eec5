import { createUser, encodeUser, type KeyPair } from "@nats-io/jwt";
import type { Credentials } from "../connection/connection-settings.ts";
import { nativeKey } from "../connection/native-key.ts";
import { claimsOf, type ScopedKey } from "./account-jwt.ts";
import type { SigningKeys } from "./signing-keys.ts";
import { type UserNeeds, userPermissions } from "./user-permissions.ts";

/** A key that may issue users of an account. */
export interface Issuer {
  readonly account: string;
  readonly key: KeyPair;
  readonly scope?: ScopedKey | undefined;
}

/**
 * The keys at hand that may issue users of an account, the best first. A plain signing key comes before the identity
 * key, which an operator may forbid. Scoped keys come last, those that allow the most of what is needed first. Pure.
 */
export function issuersOf(
  { id: account, jwt }: { readonly id: string; readonly jwt: string | undefined },
  { keys }: SigningKeys,
  needs: UserNeeds,
): readonly Issuer[] {
  const listed = (jwt && claimsOf(jwt).nats?.signing_keys) || [];
  const scoped = listed.filter((one) => typeof one !== "string").sort((a, b) => fit(b, needs) - fit(a, needs));
  return [...listed.filter((one) => typeof one === "string"), account, ...scoped].flatMap((one) => {
    const key = keys.get(typeof one === "string" ? one : one.key);
    return key ? [{ account, key, scope: typeof one === "string" ? undefined : one }] : [];
  });
}

/** How many of the needed subjects a scope allows. */
function fit({ template }: ScopedKey, needs: UserNeeds): number {
  const { publish, subscribe } = userPermissions({ ...needs, purpose: "backup" });
  const writing = ["$JS.API.STREAM.RESTORE.*", "$JS.SNAPSHOT.RESTORE.>", "$JS.API.STREAM.DELETE.*"];
  const allowed = (subjects: readonly string[], { allow, deny }: NonNullable<typeof template>["pub"] = {}): number =>
    subjects.filter((subject) => {
      const covers = (pattern: string): boolean => isCovered(subject, pattern);
      return (!allow?.length || allow.some(covers)) && !deny?.some(covers);
    }).length;
  // Of two keys that can back up, the one that cannot write is better.
  const weight = needs.purpose === "backup" ? -0.1 : 10;
  return (
    100 * allowed(subscribe, template?.sub) + allowed(publish, template?.pub) + weight * allowed(writing, template?.pub)
  );
}

function isCovered(subject: string, pattern: string): boolean {
  const [tokens, wanted] = [pattern.split("."), subject.split(".")];
  const fits = tokens.every((token, at) => at < wanted.length && [">", "*", wanted[at]].includes(token));
  return fits && (tokens.at(-1) === ">" || tokens.length === wanted.length);
}

const hourMs = 3_600_000;

/**
 * Issues a user whose seed exists only in this process. A server closes a connection when its user expires. So a user
 * lasts a day if its work could not go on after that, and an hour otherwise.
 */
export async function issueUser(
  { account, key, scope }: Issuer,
  needs: UserNeeds,
  { dedicated, now }: { readonly dedicated: boolean; readonly now: number },
): Promise<Credentials> {
  const user = nativeKey(createUser().getSeed());
  const { publish, subscribe } = userPermissions(needs);
  const lifetimeMs = needs.purpose === "backup" && !dedicated ? hourMs : 24 * hourMs;
  const isIdentity = key.getPublicKey() === account;
  // The server refuses a scoped user that has permissions or limits of its own.
  const claims = scope ? {} : { pub: { allow: [...publish] }, sub: { allow: [...subscribe] } };
  const jwt = await encodeUser(`relight-${needs.purpose}`, user, isIdentity ? key : account, claims, {
    exp: Math.floor((now + lifetimeMs) / 1_000),
    scopedUser: scope !== undefined,
    ...(isIdentity ? {} : { signer: key }),
  });
  const origin = "--signing-keys";
  return { kind: "jwt", jwt: { value: jwt, origin }, seed: { value: Buffer.from(user.getSeed()).toString(), origin } };
}
