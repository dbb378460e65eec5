import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { RelightError } from "../../errors.ts";
import type { ArchivedConsumer } from "../archive/archive-report.ts";
import type { HeaderField } from "../header-block.ts";
import { subjectBytes } from "../subjects/subject-text.ts";

/**
 * The key file of an obfuscated backup, in the format of the `nats` CLI. It reverses the obfuscation, so keep it
 * secret.
 */
export interface KeyFile {
  readonly version: 1;
  /** 32 bytes, base64. */
  readonly secret: string;
  /** Maps tokens in the backup to the original ones. */
  readonly map: Readonly<Record<string, string>>;
}

/** Hint for errors about key files. */
export const keyFileHint =
  "Specify the NAME.keys.json file that relight archive edit --obfuscate created next to the backup.";

type Json = { readonly [key: string]: unknown };

const secretBytes = 32;

/**
 * How many different names, subject tokens and header values the key file holds, and their total number of characters.
 * This limits the memory if every message has its own values. Further values are replaced too, but cannot be looked up.
 */
export const keyFileLimits = { values: 65_536, characters: 16 * 1024 * 1024 };

/** Values from this size on get their token by a method whose time does not grow with the square of the size. */
const longValue = 4096;

const minTokenLength = 16;
const alphabet = "0123456789abcdefghijklmnopqrstuv";
const namePrefixes = ["KV_", "OBJ_"];
/** Tokens that show only what a subject is for. */
const openTokens = new Set(["*", ">", "$KV", "$O", ""]);

/** Headers that control servers and clients. Their values stay, or are replaced like subjects. */
const controlHeaders = new Set(
  "kv-operation nats-marker-reason nats-ttl nats-rollup nats-expected-last-subject-sequence nats-schedule nats-schedule-ttl nats-schedule-time-zone nats-incr".split(
    " ",
  ),
);
const subjectHeaders = new Set(
  "nats-expected-last-subject-sequence-subject nats-schedule-target nats-schedule-source".split(" "),
);

/**
 * Replaces names and subject tokens by keyed hashes. Equal ones stay equal, so filters and relations still work; only
 * the key file reveals the originals. The same secret always gives the same tokens, also with `backup edit --obfuscate`
 * of the `nats` CLI. Source of the token's form: jsm.go `backup/obfuscate.go`.
 */
export class Obfuscator {
  readonly #secret: Uint8Array;
  readonly #limits: typeof keyFileLimits;
  readonly #forward = new Map<string, string>();
  #characters = 0;
  #unnoted = 0;
  /** Created on first use. */
  #back: ReadonlyMap<string, string> | undefined;

  /** Starts with a secret of 32 bytes. */
  constructor(secret: Uint8Array, limits = keyFileLimits) {
    if (secret.length !== secretBytes)
      throw new RangeError(`expected a ${secretBytes}-byte secret but found ${secret.length} bytes`);
    this.#secret = secret;
    this.#limits = limits;
  }

  /** Continues with a key file. Throws BACKUP_INVALID if it is not a key file or was changed. */
  static fromKeyFile(text: string, path: string): Obfuscator {
    const wrong = (what: string): RelightError =>
      new RelightError("BACKUP_INVALID", `${path} ${what}`, { context: { path }, hint: keyFileHint });
    let file: Partial<KeyFile>;
    try {
      file = JSON.parse(text);
    } catch (error) {
      throw new RelightError("BACKUP_INVALID", `key file ${path} is not valid JSON`, {
        cause: error,
        context: { path },
        hint: keyFileHint,
      });
    }
    if (file?.version !== 1 || typeof file.secret !== "string" || typeof file.map !== "object" || file.map === null) {
      throw wrong("is not an obfuscation key file");
    }
    const secret = decodeSecret(file.secret);
    if (secret?.length !== secretBytes)
      throw wrong(`contains an invalid secret (expected ${secretBytes} bytes in base64)`);
    const obfuscator = new Obfuscator(secret);
    for (const [token, original] of Object.entries(file.map)) {
      if (typeof original !== "string" || obfuscator.#hash(subjectBytes(original)) !== token)
        throw wrong(`contains an entry for "${token}" that does not match the secret`);
      // Keep all of them, even above the limit, so that nothing already in the file is lost.
      obfuscator.#note(original, token);
    }
    return obfuscator;
  }

  toKeyFile(): KeyFile {
    const map = Object.fromEntries([...this.#originals()].sort(([a], [b]) => (a < b ? -1 : 1)));
    return { ...this.#withoutMap(), map };
  }

  /** Returns the text of the key file without building a large object first. */
  keyFileText(): string {
    const { version, secret } = this.#withoutMap();
    const lines = [...this.#forward].map(([original, token]) => `    "${token}": ${JSON.stringify(original)}`).sort();
    const map = lines.length === 0 ? "{}" : `{\n${lines.join(",\n")}\n  }`;
    return `{\n  "version": ${version},\n  "secret": ${JSON.stringify(secret)},\n  "map": ${map}\n}\n`;
  }

  #withoutMap(): Omit<KeyFile, "map"> {
    return { version: 1, secret: this.#secret.toBase64() };
  }

  /** Number of replaced values in the key file. */
  get tokens(): number {
    return this.#forward.size;
  }

  /** How often a value was replaced that did not fit into the key file: see {@link keyFileLimits}. */
  get unnoted(): number {
    return this.#unnoted;
  }

  /** Returns the replacement of a token: of the same length, but at least 16 characters. */
  token(original: string): string {
    if (original === "") return "";
    const known = this.#forward.get(original);
    if (known !== undefined) return known;
    const token = this.#hash(subjectBytes(original));
    const { values, characters } = this.#limits;
    if (this.#forward.size >= values || this.#characters + original.length > characters) {
      this.#unnoted++;
      return token;
    }
    this.#note(original, token);
    return token;
  }

  #note(original: string, token: string): void {
    this.#characters += original.length;
    this.#forward.set(original, token);
    this.#back = undefined;
  }

  /** Replaces a subject or pattern token by token. */
  subject(subject: string): string {
    return this.#tokens(subject, (token) => (openTokens.has(token) ? token : this.token(token)));
  }

  /** Replaces a stream's name, but keeps the prefix that marks a bucket. */
  streamName(name: string): string {
    const prefix = namePrefixes.find((candidate) => name.startsWith(candidate) && name.length > candidate.length) ?? "";
    return prefix + this.token(name.slice(prefix.length));
  }

  headers(fields: readonly HeaderField[]): readonly HeaderField[] {
    return fields.map(({ name, value }) => {
      const key = name.toLowerCase();
      if (controlHeaders.has(key)) return { name, value };
      return { name, value: subjectHeaders.has(key) ? this.subject(value) : this.token(value) };
    });
  }

  /** Replaces names and subjects in a stream's configuration, removes descriptive fields, and keeps limits. */
  streamConfig<Config extends Json & { readonly name: string }>(config: Config): Config {
    const { description: _, metadata: __, placement: ___, ...rest } = config;
    const source = (value: unknown): unknown => this.#source(value as Json);
    return {
      ...mapped(rest, {
        subjects: (value) => this.#subjects(value),
        mirror: source,
        sources: (value) => (value as unknown[]).map(source),
        subject_transform: (value) => this.#transform(value as Json),
        republish: (value) => this.#transform(value as Json, "src", "dest"),
      }),
      name: this.streamName(config.name),
    } as unknown as Config;
  }

  /** Replaces a consumer's names and filters, and keeps its position. */
  consumer(consumer: ArchivedConsumer): ArchivedConsumer {
    const { description: _, metadata: __, ...rest } = consumer.config;
    const token = (value: unknown): unknown => this.token(String(value));
    const subject = (value: unknown): unknown => this.subject(String(value));
    const config = mapped(rest, {
      name: token,
      durable_name: token,
      deliver_group: token,
      filter_subject: subject,
      deliver_subject: subject,
      filter_subjects: (value) => this.#subjects(value),
      priority_groups: (value) => (value as unknown[]).map(token),
    });
    return { ...consumer, name: this.token(consumer.name), config };
  }

  /** Returns the original of a value, token by token. Tokens that are not in the key file stay. */
  reveal(value: string): string {
    const originals = this.#originals();
    return this.#tokens(value, (token) => {
      const prefix = namePrefixes.find(
        (candidate) => originals.has(token.slice(candidate.length)) && token.startsWith(candidate),
      );
      return originals.get(token) ?? (prefix ? prefix + originals.get(token.slice(prefix.length)) : token);
    });
  }

  #originals(): ReadonlyMap<string, string> {
    this.#back ??= new Map([...this.#forward].map(([original, token]) => [token, original]));
    return this.#back;
  }

  #source(source: Json): Json {
    return mapped(source, {
      name: (value) => this.streamName(String(value)),
      filter_subject: (value) => this.subject(String(value)),
      subject_transforms: (value) => (value as Json[]).map((transform) => this.#transform(transform)),
      external: (value) =>
        mapped(value as Json, { api: (api) => this.subject(String(api)), deliver: (to) => this.subject(String(to)) }),
      consumer: (value) =>
        mapped(value as Json, {
          name: (name) => this.token(String(name)),
          deliver_subject: (to) => this.subject(String(to)),
        }),
    });
  }

  #transform(transform: Json, from = "src", to = "dest"): Json {
    const place = (token: string): string =>
      openTokens.has(token) || /^\{\{.*\}\}$/.test(token) || /^\$\d+$/.test(token) ? token : this.token(token);
    return mapped(transform, {
      [from]: (value) => this.subject(String(value)),
      [to]: (value) => this.#tokens(String(value), place),
    });
  }

  #subjects(value: unknown): unknown {
    return (value as unknown[]).map((subject) => this.subject(String(subject)));
  }

  #tokens(subject: string, replace: (token: string) => string): string {
    return subject.split(".").map(replace).join(".");
  }

  /**
   * HMAC-SHA-256 in lower-case base32hex. Longer tokens add further HMACs, each over the last one, the token and a
   * counter. The `nats` CLI does the same for long values, which takes hours for a megabyte; here the token is then
   * left out.
   */
  #hash(original: Uint8Array): string {
    const length = Math.max(minTokenLength, original.length);
    const wanted = Math.ceil((length * 5) / 8);
    const blocks = [hmac(sha256, this.#secret, original)];
    const repeated = original.length < longValue ? original : new Uint8Array();
    for (let count = 1; blocks.length * 32 < wanted; count++) {
      const text = new Uint8Array(32 + repeated.length + 4);
      text.set(blocks[count - 1] as Uint8Array);
      text.set(repeated, 32);
      new DataView(text.buffer).setUint32(32 + repeated.length, count);
      blocks.push(hmac(sha256, this.#secret, text));
    }
    let token = "";
    let bits = 0;
    let have = 0;
    for (const byte of blocks.flatMap((block) => [...block])) {
      bits = ((bits << 8) | byte) & 0xffff;
      for (have += 8; have >= 5; have -= 5) token += alphabet[(bits >>> (have - 5)) & 31];
      if (token.length >= length) break;
    }
    return token.slice(0, length);
  }
}

function decodeSecret(text: string): Uint8Array | undefined {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    return undefined;
  }
}

/** Returns a copy in which each non-empty field goes through its own function. */
function mapped(value: Json, change: Readonly<Record<string, (value: unknown) => unknown>>): Json {
  const out: Record<string, unknown> = { ...value };
  for (const [key, apply] of Object.entries(change)) {
    if (out[key] !== undefined && out[key] !== null && out[key] !== "") out[key] = apply(out[key]);
  }
  return out;
}
