import { SequenceRanges } from "../../src/formats/sequence-ranges.ts";
import type { RetentionFacts } from "../../src/repository/retention/plan-retention.ts";
import type { SnapshotName } from "../../src/repository/snapshots/catalogue.ts";

/** The input of `planRetention`. By default the snapshots have no streams, and nothing protects them. */
export const retentionFacts = (
  snapshots: readonly SnapshotName[],
  facts: Pick<RetentionFacts, "now"> & Partial<RetentionFacts>,
): RetentionFacts => ({
  snapshots,
  streams: [],
  holds: [],
  damaged: new Set(),
  failedRuns: new SequenceRanges(),
  restatements: new SequenceRanges(),
  beforeClaims: [],
  followed: new Map(),
  ...facts,
});
