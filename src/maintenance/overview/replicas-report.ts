/** What the agent has read of the replicas of streams. Times are RFC 3339, by the store's clock. */
export interface ReplicasReport {
  /** When the last scheduled run ended; undefined: none has. */
  readonly ranAt?: string | undefined;
  readonly streams: readonly ReplicaCheck[];
}

export interface ReplicaCheck {
  readonly account: string;
  readonly stream: string;
  /** The sequences that are left of the present pass. Both ends are inclusive. Undefined: the next pass begins anew. */
  readonly left?: readonly [first: number, last: number] | undefined;
  /** When its last turn ended, however that went. The stream that has waited longest is read next. */
  readonly triedAt?: string | undefined;
  /** When a pass last ended without damage. */
  readonly verifiedAt?: string | undefined;
  /** Why its replicas could not be read at its last turn, in a few words. */
  readonly notChecked?: string | undefined;
  readonly damage?: ReplicaDamage | undefined;
}

export interface ReplicaDamage {
  readonly servers: readonly string[];
  /** It lies within these sequences. There may be more in those that were not read yet. */
  readonly range: readonly [first: number, last: number];
  /** When it was first found. */
  readonly since: string;
  /** The flags that lead `relight cluster verify` to the stream's account. They hold no secret. */
  readonly typed: readonly string[];
}
