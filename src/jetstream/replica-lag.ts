/** A follower keeps up if it lacks at most this many entries and was heard at most this long ago. */
const inFlight = { entries: 16, heardMs: 1_000 };

/**
 * Whether a follower has everything that its leader has, except messages in flight. Under load a leader calls a
 * follower "not current" if it lacks only the last entry: in 3 of 12 looks at five healthy streams with 8,000 messages
 * a second, on 2.10 and 2.15.
 */
export function isReplicaCaughtUp({ current, offline, activeMs, lag }: PeerHealth): boolean {
  if (offline) return false;
  // The lag of a follower that was never heard, such as a new replica, says nothing.
  return current || (activeMs !== null && activeMs < inFlight.heardMs && lag > 0 && lag <= inFlight.entries);
}

export interface PeerHealth {
  /** Heard within 10 s and without lag. False is only a suspicion. */
  readonly current: boolean;
  /** The cluster calls it offline: at once after an orderly stop, about 160 to 190 s after a crash. */
  readonly offline: boolean;
  /** Time since it was last heard, in ms; null: it is the leader itself, or was never heard. */
  readonly activeMs: number | null;
  /** Entries that it is behind. */
  readonly lag: number;
}
