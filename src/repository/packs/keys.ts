import { randomBytes, scrypt } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import type { Identity, Recipient } from "age-encryption";
import { RelightError } from "../../errors.ts";
import { ageOpen, ageSeal } from "./age-cipher.ts";
import { seenPassword } from "./seen-password.ts";

/** One age key. The public half encrypts; the secret half, `identity`, also decrypts. */
export interface KeyPair {
  readonly recipient: string;
  readonly identity?: string | undefined;
}

/**
 * The repository's keys, newest first. The first encrypts new data, and the others decrypt older data. A backup host
 * needs only the catalogue's identity and the messages' recipient. It can then write and list backups, but cannot read
 * messages.
 */
export interface RepositoryKeys {
  readonly catalogue: readonly KeyPair[];
  readonly messages: readonly KeyPair[];
}

/** The content of a file in `keys/`. */
export interface NamedKeys extends RepositoryKeys {
  /** Whose key it is. Releases up to 1.4.0 stored no name. */
  readonly name?: string;
}

/** The credentials for a file in `keys/`. */
export interface Unlock {
  readonly password?: string | undefined;
  /** Secret age keys: "AGE-SECRET-KEY-1...". */
  readonly identities?: readonly string[] | undefined;
  /** Called while a key file is being opened. Deriving a key from a password takes a few tenths of a second. */
  readonly meanwhile?: (() => void) | undefined;
}

/** The password or the public age keys that a new file in `keys/` is encrypted for. */
export type KeyHolder = ({ readonly password: string } | { readonly recipients: readonly string[] }) & {
  readonly name?: string | undefined;
};

/** The scrypt cost, as log2. Each password guess takes 64 MiB and a few tenths of a second. */
const workFactor = 16;

const ageMagic = "age-encryption.org/v1\n";

/** The library is slow to load. A lazy import overlaps that with the key derivation in another thread. */
const age = (): Promise<typeof import("age-encryption")> => import("age-encryption");

export async function newKeyPair(): Promise<KeyPair> {
  const { generateX25519Identity, identityToRecipient } = await age();
  const identity = await generateX25519Identity();
  return { identity, recipient: await identityToRecipient(identity) };
}

/** The library's declarations include this file, and npm does not install the types of `age-encryption` with Relight. */
interface Encrypter {
  encrypt(plain: ReadableStream<Uint8Array>): Promise<ReadableStream<Uint8Array>>;
}

/** Encrypts for a holder. Throws USAGE if a recipient is not a public age key. */
export async function encrypterFor(holder: KeyHolder): Promise<Encrypter> {
  const encrypter = new (await age()).Encrypter();
  if ("password" in holder) {
    encrypter.addRecipient(passwordRecipient(seenPassword(holder.password)));
    return encrypter;
  }
  for (const recipient of holder.recipients) {
    try {
      encrypter.addRecipient(recipient);
    } catch (error) {
      throw new RelightError("USAGE", `"${recipient}" is not a valid age public key`, {
        cause: error,
        hint: "Specify a public key that starts with age1. To derive it from a secret key, run `age-keygen -y`.",
      });
    }
  }
  // The library refuses this only when it encrypts, which is after a rotation has begun.
  if (new Set(holder.recipients.map((recipient) => /^age1(?:tag)?pq1/.test(recipient))).size > 1) {
    throw new RelightError("USAGE", "one key cannot have both post-quantum and classic age recipients", {
      hint: "Specify recipients of one kind, and add the others with `relight key add`.",
    });
  }
  return encrypter;
}

/** Encodes a file for `keys/`. Without a holder it is not encrypted, so anybody can read the repository. */
export async function lockKeys(keys: RepositoryKeys, holder: KeyHolder | undefined): Promise<Uint8Array> {
  const { catalogue, messages } = keys;
  const content = { format: "relight-keys", formatVersion: 1, name: holder?.name, catalogue, messages };
  const text = JSON.stringify(content, undefined, 2);
  if (holder === undefined) return new TextEncoder().encode(text);
  return await gathered((await encrypterFor(holder)).encrypt(streamed(Buffer.from(text))));
}

/** Returns undefined if the file is encrypted for somebody else. Throws REPOSITORY_DAMAGED. */
export async function unlockKeys(file: Uint8Array, unlock: Unlock): Promise<NamedKeys | undefined> {
  const begin = new TextDecoder().decode(file.subarray(0, 4096));
  let text = begin;
  if (begin.startsWith(ageMagic)) {
    const byPassword = begin.includes("\n-> scrypt ");
    const { password, identities = [] } = unlock;
    const fromPassword = byPassword && password !== undefined ? [passwordIdentity(password, begin)] : [];
    const opening = byPassword ? fromPassword : identities;
    if (opening.length === 0) return undefined;
    unlock.meanwhile?.();
    const decrypter = new (await age()).Decrypter();
    for (const one of opening) decrypter.addIdentity(one);
    try {
      text = (await gathered(decrypter.decrypt(streamed(file)))).toString("utf8");
    } catch {
      return undefined;
    }
  }
  try {
    const { format, name, catalogue, messages } = JSON.parse(text) as NamedKeys & { readonly format: string };
    if (format === "relight-keys" && catalogue.length > 0 && messages.length > 0)
      return { catalogue, messages, ...(typeof name === "string" && { name }) };
  } catch {
    // Invalid JSON gets the same error as a file without keys.
  }
  throw new RelightError("REPOSITORY_DAMAGED", "a key file contains no valid keys");
}

/** Without streams the library loads Node's `fetch`, which delays every command. */
const streamed = (bytes: Uint8Array): ReadableStream<Uint8Array> =>
  new ReadableStream({
    start: (controller) => {
      controller.enqueue(bytes);
      controller.close();
    },
  });

const gathered = async (stream: Promise<ReadableStream<Uint8Array>>): Promise<Buffer> => await buffer(await stream);

/** Returns the kind of credential that a key file needs. This requires no secret. */
export function keyKind(file: Uint8Array): "password" | "age key" | "nothing: not encrypted" {
  const begin = new TextDecoder().decode(file.subarray(0, 4096));
  if (!begin.startsWith(ageMagic)) return "nothing: not encrypted";
  return begin.includes("\n-> scrypt ") ? "password" : "age key";
}

/** How many passwords or age keys open a key file. This requires no secret. */
export function holderCount(file: Uint8Array): number {
  const [header = ""] = Buffer.from(file).toString("latin1").split("\n--- ");
  return header.split("\n-> ").length - 1;
}

/** A higher scrypt cost would take unreasonably long. */
const maxRounds = 22;

/**
 * The key that wraps the file key of an age file with a password. Node's scrypt is several times faster than the age
 * library's, and runs in another thread.
 * Source: the age format, "The scrypt recipient type" (c2sp.org/age).
 */
function wrappingKey(password: string, salt: Buffer, factor: number): Promise<Buffer> {
  const salted = Buffer.concat([Buffer.from("age-encryption.org/v1/scrypt"), salt]);
  const cost = { N: 2 ** factor, r: 8, p: 1, maxmem: 256 * 8 * 2 ** factor };
  return promisify<string, Buffer, number, object, Buffer>(scrypt)(password, salted, 32, cost);
}

function passwordRecipient(password: string): Recipient {
  return {
    async wrapFileKey(fileKey) {
      const salt = randomBytes(16);
      const key = await wrappingKey(password, salt, workFactor);
      const body = ageSeal(key, fileKey);
      const { Stanza } = await age();
      return [new Stanza(["scrypt", salt.toString("base64").replaceAll("=", ""), `${workFactor}`], body)];
    },
  };
}

/** Opens an age file with a password, and starts to derive its key at once. `header` is the beginning of the file. */
function passwordIdentity(password: string, header: string): Identity {
  const [line, salt = "", factor = ""] = /(?<=\n-> )scrypt (\S+) ([1-9]\d?)(?=\n)/.exec(header) ?? [];
  const isUsable = line !== undefined && Number(factor) <= maxRounds;
  const deriving = isUsable && wrappingKey(password, Buffer.from(salt, "base64"), Number(factor));
  // The error is thrown later, when the key is awaited.
  if (deriving) deriving.catch(() => {});
  return {
    async unwrapFileKey(stanzas) {
      const [stanza] = stanzas;
      if (!deriving || stanza === undefined || stanzas.length > 1 || stanza.args.join(" ") !== line) return null;
      return ageOpen(await deriving, stanza.body) ?? null;
    },
  };
}
