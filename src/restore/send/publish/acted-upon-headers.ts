import { isAtLeast, type ServerVersion } from "../../../jetstream/server-version.ts";

export interface HeaderRules {
  readonly version: ServerVersion;
  readonly stream: string;
  /** Of the restored configuration. */
  readonly allowRollups: boolean;
  readonly allowTtl: boolean;
}

/** Decodes without losing a byte. The "latin1" of a TextDecoder is Windows-1252, which does not round-trip. */
const latin1 = (block: Uint8Array): string =>
  Buffer.from(block.buffer, block.byteOffset, block.length).toString("latin1");

/**
 * True for a header that has an unwanted effect when the message is published again:
 *
 * - an expectation about the stream that is no longer true: the server refuses the message;
 * - a rollup, if the stream does not allow any: the server refuses the message. An allowed rollup is harmless, because
 *   the older messages are gone already;
 * - a TTL, if the stream does not allow any: refused from 2.11 on;
 * - a request to trace the message, from 2.11 on;
 * - a place in an atomic batch, an increment or a schedule: refused from 2.12 on, as the stream does not allow them yet.
 *
 * The message id stays: {@link MessagePublisher} waits until the server has forgotten the same id of an earlier
 * message. Source: nats-server server/stream.go (`processJetStreamMsg`).
 */
function isActedUpon(name: string, value: string, sequence: number, rules: HeaderRules): boolean {
  switch (name) {
    case "Nats-Expected-Last-Sequence":
      return Number(value) !== sequence - 1;
    case "Nats-Expected-Stream":
      return value !== rules.stream;
    case "Nats-Expected-Last-Subject-Sequence":
    case "Nats-Expected-Last-Subject-Sequence-Subject":
    case "Nats-Expected-Last-Msg-Id":
      return true;
    case "Nats-Rollup":
      return !rules.allowRollups;
    case "Nats-TTL":
      return !rules.allowTtl && isAtLeast(rules.version, 2, 11);
    case "Nats-Trace-Dest":
    case "Nats-Trace-Only":
      return isAtLeast(rules.version, 2, 11);
    default:
      return isAtLeast(rules.version, 2, 12) && /^Nats-(?:Batch-|Incr$|Schedule)/.test(name);
  }
}

/** Removes such headers from the header block, and returns their names. Everything else stays byte for byte. */
export function withoutActedUpon(
  block: Uint8Array,
  sequence: number,
  rules: HeaderRules,
): { readonly block: Uint8Array; readonly removed: readonly string[] } {
  if (block.length === 0) return { block, removed: [] };
  const removed: string[] = [];
  const lines = latin1(block).split("\r\n");
  const kept = lines.filter((line, index) => {
    const colon = line.indexOf(":");
    if (index === 0 || colon <= 0) return true;
    const name = line.slice(0, colon);
    if (!isActedUpon(name, line.slice(colon + 1).trim(), sequence, rules)) return true;
    removed.push(name);
    return false;
  });
  if (removed.length === 0) return { block, removed };
  // A block without headers splits into "NATS/1.0" and two empty strings. The message then needs no block.
  if (kept.length <= 3) return { block: new Uint8Array(0), removed };
  return { block: Buffer.from(kept.join("\r\n"), "latin1"), removed };
}

/** The first value of a header, found in the same way as servers do. */
export function fieldOf(block: Uint8Array, name: string): string | undefined {
  if (block.length === 0) return undefined;
  const text = latin1(block);
  const at = text.indexOf(`\r\n${name}:`);
  if (at < 0) return undefined;
  const from = at + name.length + 3;
  return text.slice(from, text.indexOf("\r\n", from)).trim();
}

/** Names of the headers that a mirror does not copy. Source: server/stream.go (`processMirrorMsg`). */
export function leftOutByMirrors(block: Uint8Array): readonly string[] {
  if (block.length === 0) return [];
  return latin1(block)
    .split("\r\n")
    .map((line) => line.slice(0, Math.max(0, line.indexOf(":"))))
    .filter((name) => /^Nats-(?:Expected|Batch)-/.test(name));
}

/** Counts messages that were restored without some of their headers, by header name. */
export class RemovedHeaders {
  readonly #messages = new Map<string, number>();

  add(names: readonly string[]): void {
    for (const name of new Set(names)) this.#messages.set(name, (this.#messages.get(name) ?? 0) + 1);
  }

  /** One sentence for each removed header. */
  notes(): string[] {
    return [...this.#messages].map(
      ([name, messages]) =>
        `${messages} ${messages === 1 ? "message" : "messages"} restored without the header ${name}, ` +
        "because the server would process the header again",
    );
  }
}
