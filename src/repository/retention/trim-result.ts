/** How much one run of `forget` or `prune` rewrites by default. */
export const defaultMaxRewriteBytes = 2 ** 30;

export interface PackCount {
  readonly packs: number;
  readonly bytes: number;
}

/** What a prune has done about packs of which the backups need only a part. Each `bytes` counts the unused part. */
export interface TrimResult {
  /** Packs whose unused part is gone now. */
  readonly freed: PackCount;
  /** Packs that were rewritten without it. A prune after the grace period frees it. */
  readonly pending: PackCount;
  /** Packs whose old objects the store refuses to delete yet, or keeps as versions. */
  readonly locked: PackCount;
  /** Packs that a later prune has to rewrite, because this one has reached its limit or cannot read them. */
  readonly deferred: PackCount;
  /** The size of what this prune has written. */
  readonly writtenBytes: number;
}

export const sumOf = (counts: readonly PackCount[]): PackCount => ({
  packs: counts.reduce((sum, { packs }) => sum + packs, 0),
  bytes: counts.reduce((sum, { bytes }) => sum + bytes, 0),
});

export const sumOfTrims = (results: readonly TrimResult[]): TrimResult => ({
  freed: sumOf(results.map(({ freed }) => freed)),
  pending: sumOf(results.map(({ pending }) => pending)),
  locked: sumOf(results.map(({ locked }) => locked)),
  deferred: sumOf(results.map(({ deferred }) => deferred)),
  writtenBytes: results.reduce((sum, { writtenBytes }) => sum + writtenBytes, 0),
});
