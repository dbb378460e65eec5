import { Flag } from "../../../hints/flag.ts";
import { countText, shortNameList } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { BucketEntry } from "./bucket-entry.ts";
import { unreadSequences } from "./unread-writes.ts";

/** A deleted key that gets a value back. */
export interface Revival {
  readonly marker: BucketEntry;
  readonly value: BucketEntry;
  /** The last sequence of the backup before the deletion. */
  readonly after: number;
}

/** Some programs write a last value, such as a tombstone, and delete the key within this time. */
const justBeforeNs = 5_000_000_000n;

/** Warns where the undo of a mass deletion may restore the wrong value. `word`: "key" or "object". Pure. */
export function deletionDoubts(
  revivals: readonly Revival[],
  allContents: readonly BucketContents[],
  word: string,
): readonly string[] {
  return [...staleValueWarnings(revivals, allContents, word), ...lastWriteWarnings(revivals, word)];
}

/** A value may be stale if a write between it and its delete marker is in no backup and not in the live history. */
function staleValueWarnings(
  revivals: readonly Revival[],
  allContents: readonly BucketContents[],
  word: string,
): string[] {
  const first = revivals.reduce((min, { after }) => Math.min(min, after), Number.POSITIVE_INFINITY) + 1;
  const last = revivals.reduce((max, { marker }) => Math.max(max, marker.sequence), 0);
  const unseen = unreadSequences(first - 1, last, allContents);
  const stale = revivals.filter(
    ({ marker, value, after }) => unseen.above(Math.max(after, value.sequence)).upTo(marker.sequence).count > 0,
  );
  if (stale.length === 0) return [];

  // The suggested time must not precede a backed-up write to any other key, or it would revert that write.
  const earlierBackups = allContents.filter(({ sequences }) => sequences.last < first);
  const writeTimes = [...earlierBackups.map(({ lastWrite }) => lastWrite), ...stale.map(({ value }) => value.time)];
  const lastKnownMs = writeTimes.reduce((max, time) => Math.max(max, toMs(time)), 0);
  return [
    `${countText(stale.length, word)} may be restored to an outdated value, because ${countText(unseen.count, "write")} before the deletion ${unseen.count === 1 ? "was" : "were"} not backed up. ` +
      `For a consistent point in time, ${advice(lastKnownMs + 1, word)}`,
    `${word}s created between the last backup and the deletion may stay deleted`,
  ];
}

function lastWriteWarnings(revivals: readonly Revival[], word: string): string[] {
  const suspects = revivals.filter(
    ({ marker, value, after }) => value.sequence > after && marker.time - value.time < justBeforeNs,
  );
  if (suspects.length === 0) return [];
  const earliestMs = suspects.reduce((min, { value }) => Math.min(min, toMs(value.time)), Number.POSITIVE_INFINITY);
  return [
    `${countText(suspects.length, word)} will be restored to a value written just before the deletion, possibly by the same faulty client. ` +
      `To restore the earlier values, ${advice(earliestMs - 1, word)}`,
  ];
}

/** Names the keys that have a known value and stay deleted. `markers`: their delete markers. Pure. */
export function shortLivedWarnings(markers: readonly BucketEntry[], word: string): string[] {
  if (markers.length === 0) return [];
  const names = visibleText(shortNameList(markers.map(({ name }) => name).sort(), 3));
  const firstMs = markers.reduce((min, { time }) => Math.min(min, toMs(time)), Number.POSITIVE_INFINITY);
  return [
    `skipping ${countText(markers.length, word)} (${names}) created and deleted between two backups, like a lock. ` +
      `To restore the skipped ${word}s, ${advice(firstMs - 1, word)}`,
  ];
}

const advice = (ms: number, word: string): string =>
  `pass ${Flag.at} ${new Date(ms).toISOString()} (add ${Flag.key} to leave other ${word}s unchanged)`;

const toMs = (nanoseconds: bigint): number => Number(nanoseconds / 1_000_000n);
