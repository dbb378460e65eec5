import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { hasCapacityLimits, overwritesMessages } from "../../../jetstream/limit-of.ts";
import { countText } from "../../../text/text.ts";
import { originNames } from "../../plan/schedule.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { KeyWrite } from "./keys-situation.ts";

/** The time of the last write that the backups have, in nanoseconds since 1970. Pure. */
export function lastWriteOf(backups: readonly BucketContents[]): bigint {
  let last = 0n;
  for (const { lastWrite } of backups) if (lastWrite > last) last = lastWrite;
  return last;
}

/** No purge or deletion of a bucket reaches its copies, so these may have the only later value of a key. Pure. */
export const copiesWithLaterWrites = (bucket: string, streams: readonly StreamInfo[], after: bigint): StreamInfo[] =>
  streams.filter(
    ({ config, state }) =>
      originNames(config).includes(bucket) && state.messages > 0 && (parseRfc3339(state.last_ts) ?? 0n) > after,
  );

/** Whether a copy has the keys, sequences and times of its origin. A source gives its messages new times. Pure. */
export function isExactMirror({ config: { mirror, subject_transform } }: StreamInfo): boolean {
  const transforms = (mirror?.subject_transforms ?? []) as readonly { readonly src?: string; readonly dest?: string }[];
  const keepsKeys = ({ src, dest }: (typeof transforms)[number]): boolean =>
    !dest || dest === src || [src, dest].every((subject) => /^\$KV\.[^.]+\.>$/.test(subject ?? ""));
  return mirror !== undefined && !subject_transform && transforms.every(keepsKeys);
}

/** The copies in which a write can remove a stored value. They are saved with the bucket. Pure. */
export const copiesToSave = (copies: readonly StreamInfo[], writes: readonly KeyWrite[]): StreamInfo[] =>
  copies.filter(({ config }) => writes.length > 0 && (overwritesMessages(config) || hasCapacityLimits(config)));

/** For the copies with later writes that the plan takes no values from. Pure. */
export function overwrittenCopyWarnings(copies: readonly StreamInfo[], writes: readonly KeyWrite[]): string[] {
  if (!writes.some(({ live }) => !live)) return [];
  const saved = copiesToSave(copies, writes);
  return copies.map((copy) => {
    const fate = saved.includes(copy) ? "The stream will be backed up first" : "They will remain in its history";
    return `downstream stream "${copy.config.name}" may have newer values than the backup, and the restore will overwrite them. ${fate}`;
  });
}

/** Says which values are not the backup's. Pure. */
export function mirroredValueWarnings(mirrors: readonly BucketContents[], writes: readonly KeyWrite[]): string[] {
  return mirrors.flatMap((mirror) => {
    const { length } = writes.filter(({ old }) => old?.from === mirror);
    const { name } = mirror.origin.config;
    if (length === 0) return [];
    const instead = `To revert to a point in time instead, run the undo command with ${Flag.at}`;
    return `using ${countText(length, "value")} from mirror "${name}", which is newer than the backup. ${instead}`;
  });
}
