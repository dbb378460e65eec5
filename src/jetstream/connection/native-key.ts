import { createPrivateKey, createPublicKey, sign } from "node:crypto";
import { nkeys } from "@nats-io/nats-core";

type KeyPair = ReturnType<typeof nkeys.fromSeed>;

const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
/** It makes a private key begin with a P. */
const privatePrefix = 15 << 3;
/** What PKCS #8 puts before the 32 bytes of an Ed25519 key (RFC 8410). */
const pkcs8 = Buffer.from("302e020100300506032b657004220420", "hex");

/**
 * An nkey that signs with Node's own Ed25519. The library computes in JavaScript, and derives the key anew for each
 * use, which for hundreds of accounts takes longer than their backup. Throws for a damaged seed.
 */
export function nativeKey(seed: Uint8Array): KeyPair {
  const pair = nkeys.fromSeed(seed);
  // A seed is two bytes of prefixes, the key and a checksum. The second prefix is the public key's.
  const [first = 0, second = 0, ...rest] = decodedKey(Buffer.from(seed).toString());
  const der = Buffer.concat([pkcs8, Buffer.from(rest.slice(0, 32))]);
  const key = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  const { x = "" } = createPublicKey(key).export({ format: "jwk" });
  const point = Buffer.from(x, "base64url");
  const publicKey = encodedKey([((first & 7) << 5) | (second >> 3), ...point]);
  return Object.assign(pair, {
    getPublicKey: () => publicKey,
    // The JWT library asks for this each time that it issues a user.
    getPrivateKey: () => Buffer.from(encodedKey([privatePrefix, ...rest.slice(0, 32), ...point])),
    sign: (input: Uint8Array) => sign(null, input, key),
  });
}

/** The bytes of any nkey, without its checksum. */
export function decodedKey(key: string): readonly number[] {
  const digits = [...key].map((letter) => alphabet.indexOf(letter));
  return regroup(digits, 5, 8).slice(0, -2);
}

/** With a checksum, in base32 without padding. */
export function encodedKey(bytes: readonly number[]): string {
  const sum = crc16(bytes);
  const whole = [...bytes, sum & 0xff, sum >> 8];
  return regroup([...whole, 0], 8, 5)
    .slice(0, Math.ceil((whole.length * 8) / 5))
    .map((digit) => alphabet[digit])
    .join("");
}

/** The same bits in groups of another size. A last group that is not full is left out. */
function regroup(values: readonly number[], from: number, to: number): number[] {
  const bits = values.map((value) => value.toString(2).padStart(from, "0")).join("");
  return Array.from({ length: Math.floor(bits.length / to) }, (_, at) =>
    Number.parseInt(bits.slice(at * to, (at + 1) * to), 2),
  );
}

/** CRC-16/XMODEM. */
function crc16(bytes: readonly number[]): number {
  let sum = 0;
  for (const byte of bytes) {
    sum ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) sum = ((sum << 1) ^ (sum & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return sum;
}
