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
    `pass ${Flag.at} ${new Date(ms).toISOString()}; add ${Flag.key} to keep the later writes of other ${word}s`;
  const warnings: string[] = [];
  if (stale.length > 0) {
    warnings.push(
      `${countText(stale.length, word)} may get too old a value: ${countText(unseen.count, "later write")} before the deletion ${unseen.count === 1 ? "is" : "are"} in no backup; ` +
        `for all as they were at one moment, ${advice(backedUp + 1)}`,
      `any ${word} that those writes created stays deleted; if a follower ran then, pass ${Flag.at} with a time just before the accident`,
    );
  }
  if (lastWords.length > 0) {
    warnings.push(
      `${countText(lastWords.length, word)} will get a value from just before the deletion, which the accident itself may have written; ` +
        `for all as they were before that, ${advice(earliest - 1)}`,
    );
  }
  return warnings;
}

const msOf = ({ time }: Pick<BucketEntry, "time">): number => Number(time / 1_000_000n);
