// Wraps the data key of each object in an age file with one X25519 recipient. Source: c2sp.org/age.
//
// This uses Node's primitives instead of the age library, which takes six times as long through WebCrypto. A command that
// reads every snapshot unwraps thousands of keys. The tests check both directions against the library.

import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  randomBytes,
  timingSafeEqual,
} from "node:crypto";
import { RelightError } from "../../errors.ts";
import { ageOpen, ageSeal } from "./age-cipher.ts";
import { cached } from "./cached.ts";
import { DataKeyCache } from "./data-key-cache.ts";
import type { KeyPair } from "./keys.ts";

const version = "age-encryption.org/v1";
const headerPattern = /^(age-encryption\.org\/v1\n-> X25519 (\S{43})\n(\S{43})\n---) (\S{43})\n/;
const payloadNonceBytes = 16;
/** Chunk 0, with the flag of the last chunk. A data key fits in one. */
const lastChunkNonce = Buffer.alloc(12).fill(1, 11);

/** The data key of an object, encrypted with age. */
export async function wrapDataKey(dataKey: Uint8Array, { recipient }: KeyPair): Promise<Uint8Array> {
  const recipientBytes = await decodeKey(recipient);
  const ephemeral = generateKeyPairSync("x25519");
  const share = ephemeral.publicKey.export({ format: "raw-public" });
  const secret = diffieHellman({ privateKey: ephemeral.privateKey, publicKey: importPublicKey(recipientBytes) });
  const fileKey = randomBytes(16);
  const body = ageSeal(wrappingKey(secret, share, recipientBytes), fileKey);
  const header = `${version}\n-> X25519 ${base64(share)}\n${base64(body)}\n---`;
  const nonce = randomBytes(payloadNonceBytes);
  const payload = ageSeal(hkdf(fileKey, nonce, "payload"), dataKey, lastChunkNonce);
  return Buffer.concat([Buffer.from(`${header} ${base64(headerMac(fileKey, header))}\n`), nonce, payload]);
}

interface Identity {
  readonly privateKey: KeyObject;
  readonly recipientBytes: Uint8Array;
}

/** Importing a secret key costs as much as using it. */
const imported = new Map<string, Promise<readonly Identity[]>>();
const maxImported = 8;

/** Throws WRONG_KEY if none of the keys can decrypt the data key. */
export async function unwrapDataKey(wrapped: Uint8Array, keys: readonly KeyPair[]): Promise<Uint8Array> {
  const secretKeys = keys.flatMap(({ identity }) => identity ?? []);
  const identities = await cached(imported, secretKeys.join(), maxImported, () =>
    Promise.all(secretKeys.map(importIdentity)),
  );
  const file = Buffer.from(wrapped.buffer, wrapped.byteOffset, wrapped.length);
  const text = file.toString("latin1");
  try {
    // A copy, because a pooled buffer would keep its whole pool alive.
    return DataKeyCache.of(secretKeys).get(text, () => new Uint8Array(decrypt(file, text, identities)));
  } catch (error) {
    throw new RelightError("WRONG_KEY", "none of the available keys can decrypt this repository object", {
      cause: error,
    });
  }
}

function decrypt(file: Buffer, text: string, identities: readonly Identity[]): Buffer {
  const [whole = "", header, share = "", body = "", mac = ""] = headerPattern.exec(text) ?? [];
  if (header === undefined) throw new TypeError("not an age file for one X25519 recipient");
  const fileKey = unwrapFileKey(Buffer.from(share, "base64"), Buffer.from(body, "base64"), identities);
  if (!timingSafeEqual(headerMac(fileKey, header), Buffer.from(mac, "base64")))
    throw new TypeError("invalid header MAC");
  const payloadStart = whole.length + payloadNonceBytes;
  const payloadKey = hkdf(fileKey, file.subarray(whole.length, payloadStart), "payload");
  const dataKey = ageOpen(payloadKey, file.subarray(payloadStart), lastChunkNonce);
  if (dataKey === undefined) throw new TypeError("invalid payload");
  return dataKey;
}

/** The file does not name its recipient, so each identity is tried. */
function unwrapFileKey(share: Buffer, body: Buffer, identities: readonly Identity[]): Buffer {
  const publicKey = importPublicKey(share);
  for (const { privateKey, recipientBytes } of identities) {
    // OpenSSL rejects a share of low order, as age requires.
    const fileKey = ageOpen(wrappingKey(diffieHellman({ privateKey, publicKey }), share, recipientBytes), body);
    if (fileKey) return fileKey;
  }
  throw new TypeError("no identity matches");
}

async function importIdentity(secretKey: string): Promise<Identity> {
  const key = await decodeKey(secretKey);
  const privateKey = createPrivateKey({ key, format: "raw-private", asymmetricKeyType: "x25519" });
  return { privateKey, recipientBytes: createPublicKey(privateKey).export({ format: "raw-public" }) };
}

const importPublicKey = (key: Uint8Array): KeyObject =>
  createPublicKey({ key, format: "raw-public", asymmetricKeyType: "x25519" });

const decodeKey = async (key: string): Promise<Uint8Array> =>
  (await import("@scure/base")).bech32.decodeToBytes(key).bytes;

const base64 = (bytes: Uint8Array): string => bytes.toBase64({ omitPadding: true });

const wrappingKey = (secret: Uint8Array, share: Uint8Array, recipientBytes: Uint8Array): Uint8Array =>
  hkdf(secret, Buffer.concat([share, recipientBytes]), `${version}/X25519`);

const headerMac = (fileKey: Uint8Array, header: string): Buffer =>
  createHmac("sha256", hkdf(fileKey, "", "header"))
    .update(header)
    .digest();

const hkdf = (key: Uint8Array, salt: Uint8Array | string, info: string): Uint8Array =>
  new Uint8Array(hkdfSync("sha256", key, salt, info, 32));
