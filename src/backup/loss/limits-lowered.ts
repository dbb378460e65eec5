import { isBucketName } from "../../archive/read/bucket-content.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { type Limits, limitNames, limitOf, removesAcknowledged } from "../../jetstream/limit-of.ts";
import { endsLowering, isRemembered } from "../../repository/losses/open-findings.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { LoweredLimits } from "../../repository/snapshots/finding.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";

/**
 * The last lowering of a stream's limits, if it is recent and none of the `restores` since has ended it. `last`: its last backup. A queue has
 * none, because a limit and a worker remove its messages alike. Pure.
 */
export function limitsLowered(
  last: { readonly record: StreamRecord; readonly entry: Pick<StreamEntry, "takenAt"> },
  config: StreamConfig,
  now: string,
  restores: readonly RestoreRecord[],
): LoweredLimits | undefined {
  if (removesAcknowledged(config)) return undefined;
  const before = last.record.config;
  // No undo writes the older revisions of a key again.
  const counted = limitNames.filter((name) => name !== "max_msgs_per_subject" || !isBucketName(config.name));
  const names = counted.filter((name) => limitOf(config[name]) < limitOf(before[name]));
  const valuesIn = (settings: StreamConfig): Limits =>
    Object.fromEntries(names.map((name) => [name, Number(settings[name] ?? (name === "max_age" ? 0 : -1))]));
  const { record, entry } = last;
  const lowered =
    names.length > 0 ? { backup: entry.takenAt, from: valuesIn(before), to: valuesIn(config) } : record.lowered;
  if (!lowered || (names.length === 0 && !isRemembered(lowered.backup, now))) return undefined;
  const recordAt = names.length > 0 ? record.takenAt : lowered.backup;
  return restores.some((restore) => restore.at > lowered.backup && endsLowering(restore, { recordAt }))
    ? undefined
    : lowered;
}

/** The old values of the limits that are still lower than they were. Pure. */
export const limitsToSetBack = ({ from }: LoweredLimits, config: StreamConfig): Limits =>
  Object.fromEntries(
    limitNames.flatMap((name) =>
      name in from && limitOf(config[name]) < limitOf(from[name]) ? [[name, from[name]]] : [],
    ),
  );
