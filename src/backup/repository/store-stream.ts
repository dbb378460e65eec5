import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { overwritesMessages } from "../../jetstream/limit-of.ts";
import { markDifference } from "../../repository/differences.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshot.ts";
import { encodeRecord, packsOfRecord, type StreamRecord } from "../../repository/stream-record.ts";
import { checkBackup } from "./check-backup.ts";
import { compactSegments } from "./compact-segments.ts";
import { compareWithBackup } from "./compare-with-backup.ts";
import { readConsumerStates } from "./consumer-states.ts";
import { comparedInFull } from "./due-slice.ts";
import { findLoss, newBranch } from "./find-loss.ts";
import { readIntact } from "./intact-record.ts";
import { seeStream } from "./live-messages.ts";
import { storeChanges, storeFirst } from "./store-changes.ts";
import type { StoreContext } from "./store-context.ts";

export interface StoredInRun {
  readonly entry: StreamEntry;
  /** "unchanged": no messages were stored. "continued": only new ones. "whole": all of them. */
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
  const last = before && known && { entry: before, record: known };
  const { seen, consumers, missing, isUnchanged, disagrees } = await compareWithBackup(context, listed, known);
  const unexpected: Unexpected[] = [];
  const note = (code: Unexpected["code"], text: string): void =>
    void unexpected.push({ account, stream: name, code, text });
  if (missing.length > 0) {
    note(
      "consumers-missing",
      `these consumers do not answer and are stored as they were at the last backup, if at all: ${missing.join(", ")}`,
    );
  }
  const isInDoubt = disagrees || (before !== undefined && context.isSuspect(before));
  const early = last && (await checkBackup(context, last, { info: seen.info, isInDoubt }));
  const isRight = early?.kind === "unread" || (early?.kind === "confirmed" && early.record === known);
  if (before && intact?.isWhole && isUnchanged && isRight) {
    const entry = { ...before, takenAt: context.started, vanishedAt: null, compared: early.compared };
    return { entry, how: "unchanged", unexpected };
  }
  const exactConsumers = await readConsumerStates(context, seen.info, consumers);
  // Consumers may have moved on since the stream was asked, and a comparison takes time. So it is asked again.
  const isStale = exactConsumers !== undefined || (early !== undefined && early.kind !== "unread");
  const first = isStale ? await seeStream(session, name, context.now) : seen;
  const { stored, how, checked } =
    last && early
      ? await storeChanges(context, first, { last, checked: early, isInDoubt })
      : await storeFirst(context, first);
  const { info, takenAt, live, through, exactThrough, marks } = stored;
  const loss =
    known && (checked?.kind === "diverged" ? newBranch(known, info, checked.reason) : findLoss(known, stored, context));
  if (loss) note(loss.code, loss.text);
  if (stored.incomplete) note("incomplete", stored.incomplete);
  let pinned = loss && { isContinued: loss.code === "messages-lost", reason: loss.text };
  if (checked?.kind === "differed") {
    const { difference, hasOtherMessages } = checked;
    await markDifference(repository, difference);
    const text = `its earlier backups differ from the server, so it was stored again; ${difference.text}`;
    note("differed", text);
    // The server may be the one that is wrong.
    if (hasOtherMessages) pinned = { isContinued: false, reason: text };
  }
  const earlier = [...(known?.before ?? [])];
  if (pinned && before && known) {
    // The older losses name their own packs.
    const packs = intact.isWhole ? packsOfRecord({ ...known, before: [] }) : before.packs;
    earlier.unshift({ record: before.record, packs, takenAt: known.takenAt, ...pinned });
  }
  const record: StreamRecord = {
    ...{ account, stream: name, created: info.created, serverVersion: session.api.serverVersion.text },
    ...{ config: info.config, state: withoutDeleted(info.state), consumers: exactConsumers ?? consumers },
    ...{ takenAt, live, through, exactThrough, marks },
    segments: await compactSegments(context, stored),
    before: earlier,
  };
  const entry: StreamEntry = {
    ...{ account, stream: name, takenAt, vanishedAt: null, packs: packsOfRecord(record) },
    record: await context.run.records.add(encodeRecord(record)),
    beforeLosses: pinned && before ? [before.takenAt, ...(before.beforeLosses ?? [])] : before?.beforeLosses,
    messages: exactThrough !== undefined && overwritesMessages(info.config) ? info.state.messages : live.count,
    lastSequence: through,
    compared:
      !stored.isAllRead && checked && "compared" in checked ? checked.compared : comparedInFull(context.started),
  };
  context.progress.finish(entry);
  return { entry, how, unexpected };
}

/** The record's `live` field holds the same information more compactly. */
const withoutDeleted = ({ deleted: _deleted, ...state }: StreamState): StreamState => state as StreamState;
