import type { ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { countText } from "../../text/text.ts";

export interface BackupEvidence {
  readonly before: StreamInfo;
  /** Undefined if the stream was deleted meanwhile. */
  readonly after: StreamInfo | undefined;
  /** The state in the server's answer to the snapshot request. */
  readonly state: StreamState;
  readonly report: ArchiveReport;
}

export interface BackupVerdict {
  readonly complete: boolean;
  /** Why it is not complete. */
  readonly problems: readonly string[];
  /** Notes about a complete backup. */
  readonly notes: readonly string[];
  /** Messages that existed during the whole backup: the minimum number, and how many the archive has. */
  readonly required: number;
  readonly found: number;
}

/**
 * Decides whether a snapshot is complete, from the archive and the state of the stream before and after. Pure.
 *
 * The archive must have every message that existed at the start and still exists at the end. Their number is the number
 * at the end minus those that arrived meanwhile. Only sequences from the first one at the end on are counted, so that
 * messages that limits have removed since do not make up for missing ones. The number is exact if messages were only
 * added at the end and removed at the beginning of the stream; otherwise it is a lower bound.
 */
export function evaluateBackup(evidence: BackupEvidence): BackupVerdict {
  const { before, after, state, report } = evidence;
  const problems: string[] = [];
  const notes: string[] = [];
  for (const problem of report.problems) {
    (problem.severity === "fatal" ? problems : notes).push(problem.message);
  }

  const lastAtStart = state.last_seq;
  const upToStart = report.live.ranges.countUpTo(lastAtStart);
  if (after === undefined) {
    problems.push("the stream was deleted during the backup");
    return { complete: false, problems, notes, required: state.messages, found: upToStart };
  }
  if (before.created !== after.created) {
    problems.push("the stream was deleted and recreated during the backup");
  }
  if (before.state.last_seq > lastAtStart) {
    notes.push(
      `the stream had reached sequence ${before.state.last_seq}, but its snapshot ends at ${lastAtStart}: ` +
        "the server will reuse the sequence numbers in between",
    );
  }

  const arrived = Math.max(0, after.state.last_seq - lastAtStart);
  const required = Math.max(0, Math.min(state.messages, after.state.messages - arrived));
  const firstAtEnd = Math.min(after.state.first_seq, lastAtStart + 1);
  const found = upToStart - report.live.ranges.countUpTo(firstAtEnd - 1);
  if (found < required) {
    const deleted = after.state.last_seq - after.state.first_seq + 1 - after.state.messages;
    const missing = deleted === 0 ? `; missing: ${gaps(report.live.ranges, firstAtEnd, lastAtStart)}` : "";
    problems.push(
      `expected at least ${countText(required, "message")} in the archive but found ${found} ` +
        `(sequences ${firstAtEnd} to ${lastAtStart})${missing}`,
    );
  }

  if (upToStart > state.messages) {
    notes.push(
      `the archive contains ${countText(upToStart - state.messages, "more message")} than the server reported at the start of the backup`,
    );
  }
  if (report.lastSequence < lastAtStart) {
    problems.push(`the archive ends at sequence ${report.lastSequence}, but the stream ends at ${lastAtStart}`);
  }
  const beyond = report.live.messages - upToStart;
  if (beyond > 0) notes.push(`includes ${countText(beyond, "message")} published during the backup`);
  return { complete: problems.length === 0, problems, notes, required, found };
}

/**
 * The sequence up to which an archive has every message that was not removed. The index of a v1 archive is written
 * last, so `report.lastSequence` can count later messages that the archive lacks. Pure.
 */
export const coveredSequence = ({ state, report }: Pick<BackupEvidence, "state" | "report">): number =>
  Math.max(state.last_seq, report.live.lastSequence);

/**
 * Finds out whether a complete archive may need messages from beyond its end. Undefined if not. Pure.
 *
 * A key that is overwritten before the server has copied it is in no part of the snapshot: the old value is gone, and
 * the new one comes after the end. That sets `hasMissed`. The end can also be inside an atomic batch.
 */
export function findPartialWrites(
  evidence: Pick<BackupEvidence, "state" | "report"> & { readonly after: StreamInfo },
): { readonly hasMissed: boolean } | undefined {
  const { after, state, report } = evidence;
  if (after.state.last_seq <= coveredSequence(evidence)) return undefined;
  // Without an index, overwritten messages look live, and can make up for missing ones.
  const isCountExact = report.format === "v2" || report.index !== "none";
  const hasAllOfStart = isCountExact && report.live.ranges.countUpTo(state.last_seq) === state.messages;
  const hasMissed = overwritesMessages(after.config) && !hasAllOfStart;
  return hasMissed || after.config.allow_atomic === true ? { hasMissed } : undefined;
}

const maxGaps = 5;

/** The sequences from `first` to `last` that are not in `ranges`: "7, 20-31". */
function gaps(ranges: SequenceRanges, first: number, last: number): string {
  const missing = SequenceRanges.from([[first, last]]).difference(ranges);
  const named: string[] = [];
  for (const [from, to] of missing) {
    if (named.length === maxGaps) return `${named.join(", ")}, ...`;
    named.push(from === to ? `${from}` : `${from}-${to}`);
  }
  return named.join(", ");
}
