/** How a merge moves the messages that a stream got after its loss. Its copies know them by their old sequences. */
export interface Renumbering {
  /** The old sequences, both included. The new ones all lie after `last`. */
  readonly first: number;
  readonly last: number;
  readonly by: number;
  /** None of them was stored or copied earlier, and no older message later; nanoseconds since 1970. */
  readonly since: bigint;
}

/** Whether a copy means one of those messages by a sequence that it copied at this time. Pure. */
export const isMoved = ({ first, last, since }: Renumbering, sequence: number, time: bigint): boolean =>
  time >= since && sequence >= first && sequence <= last;
