// A continuous backup stores delete markers like any other message. If the bucket is lost before the next snapshot, no
// server can show that a mass deletion came first, so the keys are counted in the followed state.

import { bucketKind, isBucketName, objectDescription } from "../../archive/read/bucket-content.ts";
import { type ArchivedMessage, copiedMessages } from "../../archive/read/message-source.ts";
import { headerValues, isKeyMarker } from "../../formats/header-block.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { packsToPin, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { StreamReader } from "../../source/stream-reader.ts";
import { plainState } from "../../source/stream-state.ts";
import { hasKeys, type KeyCount, type Marker, tallyMarkers } from "../loss/count-keys.ts";
import { lastLevelOf, nextLevel } from "../loss/key-level.ts";
import { deletionsAfter } from "../loss/stream-change.ts";
import type { LastBackup } from "./check-backup.ts";
import { type CountContext, classifyCount, extendMassDeletion } from "./classify-keys.ts";
import type { Loss } from "./find-loss.ts";

export interface FollowedKeys {
  /** For the record of the followed state. */
  readonly fields: Pick<StreamRecord, "before" | "keyLevel">;
  /** Set unless an earlier backup has reported the deletion. */
  readonly loss?: (Loss & { readonly backupAt: string }) | undefined;
}

/** Undefined if no mass deletion lies between `base` and the followed state. Throws the repository's errors. */
export async function checkFollowedKeys(
  context: CountContext,
  base: StreamEntry,
  followed: StreamEntry,
): Promise<FollowedKeys | undefined> {
  const { repository, now } = context;
  if (!isBucketName(followed.stream)) return undefined;
  const reader = await StreamReader.open(repository, plainState(followed));
  const { record } = reader;
  if (!hasKeys(record)) return undefined;
  const last = { entry: base, record: await repository.readRecord(base.record) };
  if (!mayHaveMassDeletion(last, record)) return undefined;
  const count = await countStoredKeys(context, reader, last.record.through);
  const { level, deletion, reason, loss, start } = await classifyCount(context, last, record, count);
  if (!deletion) return undefined;
  if (!loss) return { fields: { keyLevel: level, before: extendMassDeletion(record.before, { deletion, reason }) } };

  const ofBase = { record: base.record, packs: packsToPin(last.record), takenAt: last.record.takenAt };
  const { lastSeenAt, ...backup } = start ?? { ...ofBase, lastSeenAt: base.takenAt };
  const pin = { ...backup, isContinued: true, reason: loss.text, deletion, pinnedAt: now() };
  return { fields: { keyLevel: level, before: [pin, ...record.before] }, loss: { ...loss, backupAt: lastSeenAt } };
}

/** Assumes that every new marker has removed a key. It saves reading a bucket that has only a few. */
function mayHaveMassDeletion(last: LastBackup, { segments, live, through, takenAt: at }: StreamRecord): boolean {
  const previous = lastLevelOf(last);
  const deletions = deletionsAfter(segments, live, last.record.through);
  const keys = Math.max(0, previous.level.keys - deletions);
  const worstCase = { keys, deletions, through, markers: { all: deletions, fresh: deletions }, error: 0, at };
  return nextLevel(previous, worstCase).deletion !== undefined;
}

async function countStoredKeys({ signal }: CountContext, reader: StreamReader, since: number): Promise<KeyCount> {
  const { config, state, through } = reader.record;
  const isObjectStore = bucketKind(config) === "objects";
  const select = isObjectStore ? { subjects: [`$O.${config.name.slice("OBJ_".length)}.M.>`] } : undefined;
  const isMarker = (message: ArchivedMessage): boolean =>
    isObjectStore ? objectDescription(message)?.deleted === true : isKeyMarker(message.headers);
  const markers = new Map<string, Marker>();
  // The `state` of a followed record can be older than its messages, so the subjects must be counted too.
  const subjects = new Set<string>();
  for await (const messages of copiedMessages(reader.read.bind(reader), { select, signal })) {
    for (const message of messages) {
      const { subject, sequence, time, headers } = message;
      const isOfClient = isObjectStore || headerValues(headers, "KV-Operation").length > 0;
      subjects.add(subject);
      if (isMarker(message)) markers.set(subject, { sequence, isOfClient, timeMs: Number(time / 1_000_000n) });
      else markers.delete(subject);
    }
  }
  return tallyMarkers([...markers.values()], { ...state, last_seq: through, num_subjects: subjects.size }, since);
}
