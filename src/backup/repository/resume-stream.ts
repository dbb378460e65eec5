// Resumes a stream from a checkpoint: the messages that an interrupted run has stored but not committed. Discarding a
// checkpoint only costs time, so these functions return undefined in any doubt, and the caller reads the stream again.

import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { hasSameCreation } from "../loss/creation-time.ts";
import type { SeenStream } from "../reader/live-messages.ts";
import { compareEnd } from "./continue-stream.ts";
import type { StoreContext } from "./store-context.ts";
import { type NewMessages, type StoredMessages, storeNewMessages } from "./store-messages.ts";
import { isSegmentReusable } from "./stream-sink.ts";

/**
 * Resumes a checkpoint that extends the last backup. Throws what reading the stream and writing to the repository
 * throw.
 */
export async function resumeIncremental(
  context: StoreContext,
  startState: SeenStream,
  lastRecord: StreamRecord,
): Promise<NewMessages | undefined> {
  const checkpoint = findUsableCheckpoint(context, startState);
  if (checkpoint === undefined || checkpoint.through <= lastRecord.through) return undefined;

  // The stream may have diverged from the last backup before the checkpoint, and the interrupted run never reported it.
  const end = await unlessTooLarge(compareEnd(context, lastRecord, startState.info));
  if (end === undefined) return undefined;
  if (end.other !== undefined) return { kind: "diverged", reason: end.other };
  const resumed = await storeNewMessages(context, startState, checkpoint);
  return resumed.kind === "stored" ? resumed : undefined;
}

/** Resumes a checkpoint of a stream that has no backup, or that has diverged from its last backup. */
export async function resumeFull(
  context: StoreContext,
  startState: SeenStream,
  divergedRecord: StreamRecord | undefined,
): Promise<StoredMessages | undefined> {
  const checkpoint = findUsableCheckpoint(context, startState);
  if (checkpoint === undefined) return undefined;
  const lastDivergedSegment = divergedRecord?.segments.at(-1)?.name;
  const buildsOnDivergedBackup = checkpoint.segments.some(({ name }) => name === lastDivergedSegment);
  if (buildsOnDivergedBackup) return undefined;

  const resumed = await storeNewMessages(context, startState, checkpoint, divergedRecord?.segments);
  return resumed.kind === "stored" ? resumed.stored : undefined;
}

function findUsableCheckpoint(context: StoreContext, { info }: SeenStream): StreamRecord | undefined {
  const checkpoint = context.run.findPart(context.account, info.config.name);
  // A restored stream can end with the same messages and differ before them, so the creation time must match too.
  if (checkpoint === undefined || !hasSameCreation(checkpoint, info)) return undefined;
  const areAllPacksUsable = checkpoint.segments.every((segment) => isSegmentReusable(context, segment));
  return areAllPacksUsable ? checkpoint : undefined;
}
