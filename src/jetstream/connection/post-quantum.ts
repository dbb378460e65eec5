import { createHash } from "node:crypto";
import { RelightError } from "../../errors.ts";
import { decodedKey, encodedKey } from "./native-key.ts";

/**
 * nats-server 2.15.4 also takes nkeys of ML-DSA. Relight signs with none of them, but it reads the JWTs that name them.
 * Source: github.com/nats-io/nkeys 0.5, README.md and strkey.go.
 */
const digests: Readonly<Record<string, string>> = { "2": "sha256", "3": "sha384", "5": "sha512" };
const idBit = 0x08;

/** For a seed, a public key or an id. No classical key has a P as the second letter of its kind. */
export const isPostQuantum = (key: string): boolean => /^S?[OAUNC]PQ[235]/.test(key);

/** What JWTs and subjects call a public key. A post-quantum one is too long for that, so they have its hash. Pure. */
export function idOfKey(publicKey: string): string {
  const digest = digests[/^[OAUNC]PQ(.)[AB]/.exec(publicKey)?.[1] ?? ""];
  if (digest === undefined) return publicKey;
  const bytes = decodedKey(publicKey);
  const [role = 0, kind = 0, size = 0] = bytes;
  return encodedKey([role, kind, size | idBit, ...createHash(digest).update(Uint8Array.from(bytes)).digest()]);
}

/** `whose`: "the credentials file a.creds (--creds) contains". */
export const unsupportedKey = (whose: string): RelightError =>
  new RelightError("KEY_UNSUPPORTED", `${whose} a post-quantum key (ML-DSA), which Relight does not support`);
