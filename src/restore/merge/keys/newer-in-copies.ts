import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { hasCapacityLimits, overwritesMessages } from "../../../jetstream/limit-of.ts";
import { countText } from "../../../text/text.ts";
import { copyName, type LiveCopy } from "../../plan/live-copies.ts";
import { originNames } from "../../plan/schedule.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { KeyWrite } from "./keys-situation.ts";

/** A stream that receives a bucket's writes. */
export type DownstreamStream = Pick<LiveCopy, "info" | "home">;

/** The time of the last write that the backups have, in nanoseconds since 1970. Pure. */
export function lastWriteOf(backups: readonly BucketContents[]): bigint {
  let last = 0n;
  for (const { lastWrite } of backups) if (lastWrite > last) last = lastWrite;
  return last;
}

/** No purge or deletion of a bucket reaches its copies, so such a one may have the only later value of a key. Pure. */
export const hasWritesAfter = ({ state }: StreamInfo, time: bigint): boolean =>
  state.messages > 0 && (parseRfc3339(state.last_ts) ?? 0n) > time;

/** The mirrors and sourcing streams of a bucket in its own account, and theirs. Pure. */
export function localCopiesOf(bucket: string, streams: readonly StreamInfo[]): StreamInfo[] {
  const copiesOf = (name: string): StreamInfo[] => streams.filter(({ config }) => originNames(config).includes(name));
  const copies = new Set(copiesOf(bucket));
  // A loop over a set also visits what is added meanwhile.
  for (const { config } of copies) for (const next of copiesOf(config.name)) copies.add(next);
  return [...copies].filter(({ config }) => config.name !== bucket);
}

/** Whether a copy has the keys, sequences and times of its origin. A source gives its messages new times. Pure. */
export function isExactMirror({ config: { mirror, subject_transform } }: StreamInfo): boolean {
  const transforms = (mirror?.subject_transforms ?? []) as readonly { readonly src?: string; readonly dest?: string }[];
  const keepsKeys = ({ src, dest }: (typeof transforms)[number]): boolean =>
    !dest || dest === src || [src, dest].every((subject) => /^\$KV\.[^.]+\.>$/.test(subject ?? ""));
  return mirror !== undefined && !subject_transform && transforms.every(keepsKeys);
}

/** The copies in which a write can remove a stored value. They are saved with the bucket. Pure. */
export const copiesToSave = (copies: readonly DownstreamStream[], writes: readonly KeyWrite[]): DownstreamStream[] =>
  copies.filter(
    ({ info: { config } }) => writes.length > 0 && (overwritesMessages(config) || hasCapacityLimits(config)),
  );

/** For the copies with later writes that the plan takes no values from. Pure. */
export function overwrittenCopyWarnings(copies: readonly DownstreamStream[], writes: readonly KeyWrite[]): string[] {
  if (!writes.some(({ live }) => !live)) return [];
  const saved = copiesToSave(copies, writes);
  return copies.map((copy) => {
    const fate = saved.includes(copy) ? "The stream will be backed up first" : "They will remain in its history";
    return `downstream stream "${copyName(copy)}" may have newer values than the backup, and the restore will overwrite them. ${fate}`;
  });
}

/** Says which values are not the backup's. Pure. */
export function mirroredValueWarnings(
  mirrors: ReadonlyMap<BucketContents, DownstreamStream>,
  writes: readonly KeyWrite[],
): string[] {
  return [...mirrors].flatMap(([contents, mirror]) => {
    const { length } = writes.filter(({ old }) => old?.from === contents);
    if (length === 0) return [];
    const instead = `To revert to a point in time instead, run the undo command with ${Flag.at}`;
    return `using ${countText(length, "value")} from mirror "${copyName(mirror)}", which is newer than the backup. ${instead}`;
  });
}
