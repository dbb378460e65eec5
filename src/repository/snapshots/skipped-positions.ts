// A backup has a consumer where it is, also if it has skipped messages on the way. A restore of that backup repeats the
// skip, so the record of the restore carries these entries on, and the warning stays until an undo or a release.
import type { FormerConsumer } from "./stream-record.ts";

/** Whether the consumer has passed messages that the stream still had. Pure. */
export const hasSkipped = ({ skipped = 0, cause }: FormerConsumer): boolean => skipped > 0 || cause === "ahead";

/** The same entries after a merge has renumbered the stream. `place` gives the new sequence of an old one. Pure. */
export function renumberPositions(
  entries: readonly FormerConsumer[],
  place: (sequence: number) => number,
): FormerConsumer[] {
  return entries.map((entry) => {
    const { position, next } = entry;
    const start = next?.start.sequence;
    const end = start ?? Number.MAX_SAFE_INTEGER;
    if (place(end) === end) return entry;
    // Without the details about single sequences, the undo delivers more duplicates, and skips nothing.
    const { aboveFloor: _aboveFloor, gaps: _gaps, firstSequence: _firstSequence, ...rest } = entry;
    const movedNext = next && start !== undefined ? { ...next, start: { sequence: place(start) } } : next;
    return { ...rest, position: place(position), next: movedNext };
  });
}
