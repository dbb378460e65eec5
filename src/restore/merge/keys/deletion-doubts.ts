import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { Flag } from "../../../hints/flag.ts";
import { countText } from "../../../text/text.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { BucketEntry } from "./bucket-entry.ts";

/** A deleted key that gets a value back. */
export interface Revival {
  readonly marker: BucketEntry;
  readonly value: BucketEntry;
  /** The last sequence of the backup before the deletion. */
  readonly after: number;
}

/** Some programs write a last value, such as a tombstone, and delete the key within this time. */
const justBeforeNs = 5_000_000_000n;

/** What the undo of a mass deletion does not know of the values that it writes. `word`: "key" or "object". Pure. */
export function deletionDoubts(
  revivals: readonly Revival[],
  places: readonly BucketContents[],
  word: string,
): readonly string[] {
  const first = revivals.reduce((least, { after }) => Math.min(least, after), Number.POSITIVE_INFINITY) + 1;
  const last = revivals.reduce((most, { marker }) => Math.max(most, marker.sequence), 0);
  const written = SequenceRanges.from(first <= last ? [[first, last]] : []);
  const unseen = places.reduce((rest, { sequences }) => rest.difference(sequences), written);
  const stale = revivals.filter(
    ({ marker, value, after }) => unseen.above(Math.max(after, value.sequence)).upTo(marker.sequence).count > 0,
  );
  const lastWords = revivals.filter(
    ({ marker, value, after }) => value.sequence > after && marker.time - value.time < justBeforeNs,
  );
  const earliest = lastWords.reduce((least, { value }) => Math.min(least, msOf(value)), Number.POSITIVE_INFINITY);
  // The moment must not be before a write of any other key that the backup has.
  const known = places.flatMap(({ sequences, lastWrite }) => (sequences.last < first ? { time: lastWrite } : []));
  const backedUp = [...known, ...stale.map(({ value }) => value)].reduce(
    (newest, one) => Math.max(newest, msOf(one)),
    0,
  );
  const advice = (ms: number): string =>
    `pass ${Flag.at} ${new Date(ms).toISOString()} (add ${Flag.key} to leave other ${word}s unchanged)`;
  const warnings: string[] = [];
  if (stale.length > 0) {
    warnings.push(
      `${countText(stale.length, word)} may be restored to an outdated value, because ${countText(unseen.count, "write")} before the deletion ${unseen.count === 1 ? "was" : "were"} not backed up. ` +
        `For a consistent point in time, ${advice(backedUp + 1)}`,
      `${word}s created between the last backup and the deletion may stay deleted. If continuous backup was running, pass ${Flag.at} with a time just before the deletion`,
    );
  }
  if (lastWords.length > 0) {
    warnings.push(
      `${countText(lastWords.length, word)} will be restored to a value written just before the deletion, possibly by the same faulty client. ` +
        `To restore the earlier values, ${advice(earliest - 1)}`,
    );
  }
  return warnings;
}

const msOf = ({ time }: Pick<BucketEntry, "time">): number => Number(time / 1_000_000n);
