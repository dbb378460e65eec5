/** A run writes one line before it touches a stream, and one when the stream is complete. The last one counts. */
export interface StreamLine {
  /** Its name in the backup, and on the server. */
  readonly stream: string;
  readonly as: string;
  /** Set by a shard: the account as the backup calls it. */
  readonly account?: string | undefined;
  readonly state: "creating" | "replacing" | "finished";
  /** How many durable consumers it gets. */
  readonly consumers: number;
  readonly settleConfig: boolean;
  /** The server creates it with all its messages, or not at all. */
  readonly isAtomic?: boolean | undefined;
  /** The creation time in its backup. */
  readonly created?: string | undefined;
  /** The sequence of its last message. */
  readonly lastSequence: number;
  /** When that was stored. Null until the stream is complete. */
  readonly lastTime: string | null;
  /** The last sequence of the stream, which can be after its last message. */
  readonly streamLastSequence: number;
  /** Set if an ended restore has finished the stream: what the backup of this one has. */
  readonly inherited?: { readonly messages: number; readonly lastSequence: number } | undefined;
}
