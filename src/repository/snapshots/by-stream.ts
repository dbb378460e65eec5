import type { StreamEntry } from "./snapshot.ts";

type StreamName = Pick<StreamEntry, "account" | "stream">;

interface Slot<Value> extends StreamName {
  readonly value: Value;
  /** The stream that was looked up after this one, the last time. */
  next?: Slot<Value>;
}

/**
 * A value for each stream, for a scan of millions of entries. Successive snapshots list their streams in the same order,
 * so most look-ups are a comparison with the predicted stream, and need no key.
 */
export class ByStream<Value> {
  /** By "ACCOUNT/STREAM". */
  readonly all = new Map<string, Value>();
  readonly #create: (name: StreamName) => Value;
  readonly #slots = new Map<string, Slot<Value>>();
  #last: Slot<Value> | undefined;

  constructor(create: (name: StreamName) => Value) {
    this.#create = create;
  }

  /** Creates the value at the first call. */
  get({ account, stream }: StreamName): Value {
    const predicted = this.#last?.next;
    const isPredicted = predicted?.stream === stream && predicted.account === account;
    const slot = isPredicted ? predicted : this.#find(account, stream);
    if (this.#last) this.#last.next = slot;
    this.#last = slot;
    return slot.value;
  }

  #find(account: string, stream: string): Slot<Value> {
    return this.#slots.getOrInsertComputed(`${account}/${stream}`, (key) => {
      const value = this.#create({ account, stream });
      this.all.set(key, value);
      return { account, stream, value };
    });
  }
}
