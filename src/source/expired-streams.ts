import { RelightError } from "../errors.ts";
import { type Hint, hintWith } from "../hints/hint.ts";
import { type SuggestedCommand, suggested } from "../hints/shell-command.ts";
import type { Repository } from "../repository/repository.ts";
import type { SnapshotName } from "../repository/snapshots/catalogue.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import {
  hasExpiredFrom,
  type KeptBackup,
  type StreamName,
  snapshotsWithStream,
} from "../repository/snapshots/kept-backups.ts";
import { keyOf, newestRuns, readableSnapshots } from "../repository/snapshots/latest-entries.ts";
import { timeIn } from "../repository/snapshots/times.ts";
import { shortNameList, timeText } from "../text/text.ts";
import type { ExpiredStream, Moment } from "./choose-state.ts";

/** These streams are left out, because their backups have expired. */
export interface ExpiredEvent {
  readonly kind: "expired";
  readonly streams: readonly StreamName[];
}

/** Builds the command that uses another backup. `stream`: "ACCOUNT/STREAM". */
export type BackupCommand = (backup: { readonly snapshot: string; readonly stream: string }) => SuggestedCommand;

export const listCommand: BackupCommand = ({ snapshot, stream }) => suggested`relight ls ${snapshot} ${stream}`;

export const noBackupLeftHint: Hint = hintWith`Check for an off-site copy with longer retention. List the remaining streams with: ${suggested`relight show latest`}`;

type UnreadableStream = StreamName & Pick<ExpiredStream, "shortfall">;

/** BACKUP_EXPIRED, with the nearest backups of the first stream in its hint. Throws the store's errors. */
export async function backupExpiredError(
  repository: Repository,
  expired: readonly [UnreadableStream, ...UnreadableStream[]],
  { snapshot, at = timeIn(snapshot) }: Pick<Moment, "snapshot" | "at">,
  command: BackupCommand = listCommand,
): Promise<RelightError> {
  const name = at ? undefined : await findSnapshot(repository, snapshot);
  const time = name?.time ?? (at as Date);
  const streams = expired.map(keyOf);
  const where = name ? `in snapshot ${name.id}` : `for ${timeText(time.toISOString())}`;
  const { shortfall } = expired[0];
  const isSingle = streams.length === 1;
  const subject = isSingle
    ? `the backup of ${streams[0]} ${where} has expired`
    : `the backups of ${shortNameList(streams)} ${where} have expired`;
  const doubt = expired.some((stream) => stream.shortfall?.isBeforeOldest) ? " or never existed" : "";
  const missing = shortfall ? `: ${shortfall.text}${isSingle ? "" : ` from ${streams[0]}`}` : "";
  const message = `${subject}${doubt}${missing}`;
  const hint = await nearestBackupsHint(repository, expired[0], time, command);
  return new RelightError("BACKUP_EXPIRED", message, { context: { streams, snapshot: name?.id }, hint });
}

async function nearestBackupsHint(
  repository: Repository,
  stream: StreamName,
  time: Date,
  command: BackupCommand,
): Promise<Hint> {
  const names = await snapshotsWithStream(repository, stream);
  const { earlier = [], later = [] } = Object.groupBy(names, (name) => (name.time <= time ? "earlier" : "later"));
  const nearest = [
    ["Earlier", await firstBackupIn(repository, earlier.toReversed(), stream)],
    // The stream may have been deleted, and created again much later.
    [
      "Later",
      (await firstBackupIn(repository, later, stream)) ?? (await firstBackupIn(repository, later.slice(-1), stream)),
    ],
  ] as const;
  const lines = nearest.flatMap(([label, backup]) => {
    if (backup === undefined) return [];
    const { takenAt } = backup.entry;
    return hintWith`\n         ${label} (${timeText(takenAt)}): ${command({ snapshot: backup.holder, stream: keyOf(stream) })}`;
  });
  if (lines.length > 0) return hintWith`Use another backup of ${keyOf(stream)}.${lines}`;
  return noBackupLeftHint;
}

/** Gives up after a few snapshots that do not know the stream, because it did not exist then. */
async function firstBackupIn(
  repository: Repository,
  names: readonly SnapshotName[],
  stream: StreamName,
): Promise<KeptBackup | undefined> {
  let misses = 0;
  for await (const snapshot of readableSnapshots(repository, names)) {
    const entry = snapshot.streams.find((listed) => keyOf(listed) === keyOf(stream));
    if (entry && !entry.isSafety) return { entry, holder: snapshot.id };
    if (!entry && !hasExpiredFrom(snapshot, stream) && ++misses === newestRuns) break;
  }
  return undefined;
}
