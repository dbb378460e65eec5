import { Algorithms, type ClaimsData, createUser, encode, type KeyPair } from "@nats-io/jwt";
import { Flag } from "../../hints/flag.ts";
import { advisorySubjects } from "../advisory-subjects.ts";
import type { Credentials } from "../connection/connection-settings.ts";
import { nativeKey } from "../connection/native-key.ts";
import { isAllowed } from "../is-allowed.ts";
import type { SubjectRule } from "../landing.ts";
import { type Claims, claimsOf, type ScopedKey } from "./account-jwt.ts";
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
  // An account that has moved to a post-quantum key keeps its id, but the old key signs for it no more.
  const own = jwt && claimsOf(jwt).nats?.public_key ? [] : [account];
  return [...listed.filter((one) => typeof one === "string"), ...own, ...scoped].flatMap((one) => {
    const key = keys.get(typeof one === "string" ? one : one.key);
    return key ? [{ account, key, scope: typeof one === "string" ? undefined : one }] : [];
  });
}

/** How many of the needed subjects a scope allows. */
function fit({ template }: ScopedKey, needs: UserNeeds): number {
  const { publish, subscribe } = userPermissions({ ...needs, purpose: "backup" });
  const writing = ["$JS.API.STREAM.RESTORE.*", "$JS.SNAPSHOT.RESTORE.>", "$JS.API.STREAM.DELETE.*"];
  const allowed = (subjects: readonly string[], rule: SubjectRule | undefined): number =>
    subjects.filter((subject) => isAllowed(subject, rule)).length;
  // Nothing works without the inboxes, but a follower can do without advisories.
  const inboxes = subscribe.filter((subject) => !advisorySubjects.includes(subject));
  // Of two keys that can back up, the one that cannot write is better.
  const weight = needs.purpose === "backup" ? -0.1 : 10;
  return (
    100 * allowed(inboxes, template?.sub) + allowed(publish, template?.pub) + weight * allowed(writing, template?.pub)
  );
}

/** The limits of a user that has none. */
export const unlimited = { data: -1, payload: -1, subs: -1 } as const;

/** The library's own function for users refuses the id of a post-quantum account. */
export function signUser(
  { account, key }: Pick<Issuer, "account" | "key">,
  claims: Pick<Claims, "name" | "sub" | "exp">,
  rights: object,
): Promise<string> {
  const nats = { ...rights, type: "user", ...(key.getPublicKey() === account ? {} : { issuer_account: account }) };
  return encode(Algorithms.v2, { ...claims, aud: "NATS", nats } as unknown as ClaimsData<unknown>, key);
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
  // The server refuses a scoped user that has permissions or limits of its own.
  const rights = scope ? {} : { ...unlimited, pub: { allow: publish }, sub: { allow: subscribe } };
  const claims = {
    name: `relight-${needs.purpose}`,
    sub: user.getPublicKey(),
    exp: Math.floor((now + lifetimeMs) / 1_000),
  };
  const jwt = await signUser({ account, key }, claims, rights);
  const origin = Flag.signingKeys;
  return { kind: "jwt", jwt: { value: jwt, origin }, seed: { value: Buffer.from(user.getSeed()).toString(), origin } };
}
