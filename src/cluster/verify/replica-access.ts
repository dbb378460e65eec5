/** One replica's answer to a request. */
export interface Fetched {
  readonly sequences: number[];
  /** See {@link messageDigest}. */
  readonly digests: number[];
  readonly bytes: number;
  /**
   * How the answer ended. `full`: the batch is complete, or no more fits. `empty`: the server has nothing more to
   * deliver, though there may be more in its store. `large`: the next message alone exceeds the limit. `gone`: nobody
   * answers. `silent`: nothing arrived for too long.
   */
  readonly end: "full" | "empty" | "large" | "gone" | "silent";
}

/** Reads one replica of a stream on its server. The owner must dispose of it. */
export interface ReplicaAccess extends AsyncDisposable {
  /**
   * Fetches up to `batch` messages, starting at a sequence. Throws {@link UnreadableReplica}, CANCELLED, and what the
   * API throws. Everything else that the server does is in the result.
   */
  fetch(from: number, batch: number): Promise<Fetched>;
  /** Discards what the server keeps for this reader. The next `fetch` must not depend on any earlier one. */
  renew(): Promise<void>;
}

/** Opens the replica on a server. */
export type OpenReplica = (server: string) => ReplicaAccess;

/** The most bytes that a server may send for one request. */
export const batchBytes = 1024 * 1024;

/** A replica could not be read, or not to its end. */
export class UnreadableReplica extends Error {
  readonly kind: "refused" | "missed" | "lost";
  constructor(kind: UnreadableReplica["kind"], reason: string) {
    super(reason);
    this.kind = kind;
  }
}
