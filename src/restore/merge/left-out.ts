import { ignoring } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { Session } from "../../jetstream/session.ts";
import type { RestoredPart } from "../../repository/restores/restore-records.ts";
import type { Alignment } from "../../source/merge/align.ts";
import { findTwins } from "../../source/merge/find-twins.ts";
import { type History, readOnly } from "../../source/merge/history.ts";
import { type LeftOut, selected } from "../../source/merge/merge-histories.ts";
import { drain } from "../../source/read-edited.ts";
import { type Context, currentDate } from "../../system/context.ts";
import { fieldOf } from "../send/publish/acted-upon-headers.ts";
import { findAppendedJobs, type KnownAppends } from "./append/earlier-appends.ts";
import { nanosecondsOf } from "./keys/plan-keys.ts";
import { serverNow } from "./keys/prepare-keys.ts";
import type { LiveHistory } from "./live-history.ts";

interface BackupWithParts {
  readonly history: History;
  /** What earlier restores have brought back from it. */
  readonly parts: readonly RestoredPart[];
}

export interface LackingMessages {
  readonly older: History;
  /** As `older` numbers them. */
  readonly lacking: SequenceRanges;
  readonly alignment: Alignment;
  readonly live: LiveHistory | undefined;
  readonly appends: KnownAppends | undefined;
  /** The backups in `older`, oldest first. */
  readonly backups: readonly BackupWithParts[];
}

/** Finds the messages that the stream lacks, and has not lost. Throws what reading throws. */
export async function findOmittedMessages(
  context: Context,
  session: Session,
  given: LackingMessages,
): Promise<LeftOut[]> {
  const { older, lacking, appends } = given;
  const appended = await findAppendedJobs(context, appends?.originals ?? [], older, lacking);
  return [
    { why: "gone", sequences: appended.union(await findFinished(context, given)) },
    { why: "fired", sequences: await findFired(context, session, given) },
  ];
}

/**
 * The jobs that a queue has got back from a restore of a part, and no longer has.
 *
 * A part describes only its own backup, and the newest backup that has a job decides. If the backup before a second
 * purge has a restored job, that purge has taken it, and not a worker.
 */
async function findFinished(context: Context, given: LackingMessages): Promise<SequenceRanges> {
  const { older, lacking, alignment, live, backups } = given;
  const isSameQueue = live && removesAcknowledged(live.info.config) && alignment.relation === "continued";
  const findLacking = async (history: History, sequences: SequenceRanges): Promise<SequenceRanges> =>
    (await findTwins({ ...older, sequences: lacking }, { ...history, sequences }, { signal: context.signal })).present;
  let finished = new SequenceRanges();
  for (const { history, parts } of isSameQueue && lacking.count > 0 ? backups : []) {
    const restored = await inParts(context, history, history.sequences, parts);
    if (finished.count > 0)
      finished = finished.difference(await findLacking(history, history.sequences.difference(restored)));
    if (restored.count > 0) finished = finished.union(await findLacking(history, restored));
  }
  return finished;
}

/** The messages among some of a history that are in one of the parts. Throws what reading throws. */
export async function inParts(
  { signal }: Context,
  history: History,
  among: SequenceRanges,
  parts: readonly RestoredPart[],
): Promise<SequenceRanges> {
  let found = new SequenceRanges();
  for (const { before, ...part } of parts) {
    const select = { ...part, before: before === undefined ? undefined : BigInt(before) };
    found = found.union(await selected(history, among, select, signal));
  }
  return found;
}

/** A server removes a one-time schedule when it fires. One that is due comes back only if it cannot have fired. */
async function findFired(context: Context, { api }: Session, given: LackingMessages): Promise<SequenceRanges> {
  const { older, lacking, alignment, live } = given;
  const fired = new SequenceRanges();
  if (older.description.config.allow_msg_schedules !== true) return fired;
  const now = live ? serverNow(live.info) : nanosecondsOf(currentDate(context));
  const due: { readonly sequence: number; readonly target: string | undefined }[] = [];
  const take = (batch: EntryBatch): void => {
    for (const { sequence, headers } of messagesOf(batch)) {
      const at = parseRfc3339(/^@at\s+(\S+)$/.exec(fieldOf(headers, "Nats-Schedule") ?? "")?.[1] ?? "");
      if (at !== undefined && at <= now) due.push({ sequence, target: fieldOf(headers, "Nats-Schedule-Target") });
    }
  };
  await drain(readOnly(older.source, lacking, take, { signal: context.signal }));
  // What it has sent lies after the backup in which it was waiting, and every such message must still be there.
  const end = older.lastSequence;
  const isWhole =
    live && alignment.relation === "continued" && live.sequences.above(end).count === live.lastSequence - end;
  const mayHaveFired = async (sequence: number, target: string | undefined): Promise<boolean> => {
    if (!isWhole || target === undefined) return true;
    const query = { seq: sequence + 1, next_by_subj: target };
    const sent = await findMessage(api, live.info, query).then((one) => one !== undefined, ignoring());
    return sent !== false || (await hasSubject(older, lacking.above(sequence), target, context));
  };
  for (const { sequence, target } of due) if (await mayHaveFired(sequence, target)) fired.append(sequence);
  return fired;
}

/** Several backups together may have both a schedule and what it has sent. */
async function hasSubject(
  older: History,
  only: SequenceRanges,
  subject: string,
  { signal }: Context,
): Promise<boolean> {
  let isFound = false;
  const take = (): void => {
    isFound = true;
  };
  for await (const _part of readOnly(older.source, only, take, { signal, select: { subjects: [subject] } })) {
    if (isFound) break;
  }
  return isFound;
}
