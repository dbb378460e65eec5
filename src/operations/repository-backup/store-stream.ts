import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshot.ts";
import { encodeRecord, packsOfRecord, type StreamRecord } from "../../repository/stream-record.ts";
import { compactSegments } from "./compact-segments.ts";
import { compareWithBackup } from "./compare-with-backup.ts";
import { readConsumerStates } from "./consumer-states.ts";
import { otherHistory } from "./continue-stream.ts";
import { findLoss, newBranch } from "./find-loss.ts";
import { readIntact } from "./intact-record.ts";
import type { SeenStream } from "./live-messages.ts";
import type { StoreContext } from "./store-context.ts";
import { storeAllMessages, storeNewMessages } from "./store-messages.ts";

export interface StoredInRun {
  readonly entry: StreamEntry;
  /** "unchanged": no messages were read. "continued": only new ones. "whole": all of them. */
  readonly how: "unchanged" | "continued" | "whole";
  readonly unexpected: readonly Unexpected[];
}

/**
 * Stores the current state of one stream. `listed`: the stream from the account's list. `before`: its entry from the
 * last run.
 *
 * Throws what reading the stream and writing to the repository throw.
 */
export async function storeStream(
  context: StoreContext,
  listed: StreamInfo,
  before: StreamEntry | undefined,
): Promise<StoredInRun> {
  const { session, repository, account } = context;
  const { name } = listed.config;
  const intact = before && (await readIntact(repository, before.record, context.damaged));
  const known = intact?.record;
  const asked = context.now();
  const { info: found, consumers, missing, isUnchanged } = await compareWithBackup(session, listed, known);
  const unexpected: Unexpected[] = [];
  if (missing.length > 0) {
    const text = `these consumers do not answer and are stored as they were at the last backup, if at all: ${missing.join(", ")}`;
    unexpected.push({ account, stream: name, code: "consumers-missing", text });
  }
  if (before && intact?.isWhole && isUnchanged) {
    return { entry: { ...before, takenAt: context.started, vanishedAt: null }, how: "unchanged", unexpected };
  }
  const exactConsumers = await readConsumerStates(context, found, consumers);
  // The list was made when the run began. Consumers may have moved on since, so the stream is asked again after them.
  const first: SeenStream = exactConsumers
    ? { takenAt: context.now(), info: await session.api.streamInfo(name) }
    : { takenAt: found === listed ? context.started : asked, info: found };
  const continued = await continueStream(context, first, known);
  const stored = typeof continued === "object" ? continued : await storeAllMessages(context, first, known);
  const { info, ...read } = stored;
  const loss =
    known && (typeof continued === "string" ? newBranch(known, info, continued) : findLoss(known, stored, context));
  const earlier = [...(known?.before ?? [])];
  if (loss && before && known) {
    const { record } = before;
    // The older losses name their own packs.
    const packs = intact.isWhole ? packsOfRecord({ ...known, before: [] }) : before.packs;
    const { takenAt } = known;
    earlier.unshift({ record, packs, takenAt, isContinued: loss.code === "messages-lost", reason: loss.text });
    unexpected.push({ account, stream: name, ...loss });
  }
  const record: StreamRecord = {
    ...{ account, stream: name, created: info.created, serverVersion: session.api.serverVersion.text },
    ...{ config: info.config, state: withoutDeleted(info.state), consumers: exactConsumers ?? consumers, ...read },
    segments: await compactSegments(context, stored),
    before: earlier,
  };
  const entry: StreamEntry = {
    ...{ account, stream: name, takenAt: record.takenAt, vanishedAt: null, packs: packsOfRecord(record) },
    record: await context.run.records.add(encodeRecord(record)),
    beforeLosses: loss && before ? [before.takenAt, ...(before.beforeLosses ?? [])] : before?.beforeLosses,
    messages: record.exactThrough === undefined ? record.live.count : info.state.messages,
    lastSequence: record.through,
  };
  context.progress.finish(entry);
  return { entry, how: typeof continued === "object" ? "continued" : "whole", unexpected };
}

/** Resumes from the checkpoint of a killed run, or else from the last backup. */
async function continueStream(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord | undefined,
): ReturnType<typeof storeNewMessages> {
  const { config, created } = first.info;
  const part = context.run.findPart(context.account, config.name);
  if (part?.created === created && part.through > (known?.through ?? 0)) {
    // The killed run may have started a new branch without reporting it.
    const other = known && (await otherHistory(context, known, first.info));
    if (other !== undefined) return other;
    const resumed = await storeNewMessages(context, first, part);
    if (typeof resumed === "object") return resumed;
  }
  return known && (await storeNewMessages(context, first, known));
}

/** The record's `live` field holds the same information more compactly. */
const withoutDeleted = ({ deleted: _deleted, ...state }: StreamState): StreamState => state as StreamState;
