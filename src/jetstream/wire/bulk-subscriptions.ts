import { type ProtocolHandler, ProtocolReader } from "./protocol-reader.ts";
import { joinMessages, sortMessages } from "./sort-messages.ts";

type Bulk = (bytes: Uint8Array, sid: number) => number;

/**
 * The subscriptions of a connection that take many messages at a time. A server interleaves the messages of several, so
 * those are sorted first.
 */
export class BulkSubscriptions {
  readonly #handler: ProtocolHandler;
  readonly #bulks = new Map<number, Bulk>();
  /** Reads the sorted messages of the subscription `#sid`. */
  #reader: ProtocolReader | undefined;
  #sid = 0;
  #memory = Buffer.alloc(0);

  /** `handler` gets the sorted messages that their subscription leaves. */
  constructor(handler: ProtocolHandler) {
    this.#handler = handler;
  }

  add(sid: number, bulk: Bulk): void {
    this.#bulks.set(sid, bulk);
  }

  delete(sid: number): void {
    this.#bulks.delete(sid);
  }

  /** Takes whole messages from the start, and returns their size. Throws ProtocolError. */
  take(bytes: Buffer): number {
    if (this.#bulks.size <= 1) return this.#pass(bytes, this.#bulks.keys().next().value ?? 0);
    const { taken, places } = sortMessages(bytes, this.#bulks);
    if (taken > this.#memory.length) this.#memory = Buffer.allocUnsafeSlow(2 * taken);
    // These messages are whole, so their size needs no limit.
    this.#reader ??= new ProtocolReader(
      { ...this.#handler, bulk: (sorted) => this.#pass(sorted, this.#sid) },
      { maxMessage: Number.POSITIVE_INFINITY },
    );
    for (const [sid, own] of places) {
      this.#sid = sid;
      this.#reader.push(joinMessages(bytes, own, this.#memory));
    }
    return taken;
  }

  #pass(bytes: Buffer, sid: number): number {
    return bytes.length > 0 ? (this.#bulks.get(sid)?.(bytes, sid) ?? 0) : 0;
  }
}
