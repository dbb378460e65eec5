import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { markDifference } from "../../repository/differences.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshot.ts";
import { encodeRecord, packsOfRecord, type StreamRecord } from "../../repository/stream-record.ts";
import { type CheckedBackup, checkBackup, type LastBackup } from "./check-backup.ts";
import { compactSegments } from "./compact-segments.ts";
import { compareWithBackup } from "./compare-with-backup.ts";
import { readConsumerStates } from "./consumer-states.ts";
import { compareEnd } from "./continue-stream.ts";
import { sizeDisagrees } from "./disagreement.ts";
import { comparedInFull } from "./due-slice.ts";
import { findLoss, newBranch } from "./find-loss.ts";
import { readIntact } from "./intact-record.ts";
import { type SeenStream, seeStream } from "./live-messages.ts";
import { overwritesMessages } from "./read-on.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredMessages, storeAllMessages, storeNewMessages } from "./store-messages.ts";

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
  const { seen, consumers, missing, isUnchanged, isInDoubt } = await compareWithBackup(context, listed, known);
  const unexpected: Unexpected[] = [];
  const note = (code: Unexpected["code"], text: string): void =>
    void unexpected.push({ account, stream: name, code, text });
  if (missing.length > 0) {
    note(
      "consumers-missing",
      `these consumers do not answer and are stored as they were at the last backup, if at all: ${missing.join(", ")}`,
    );
  }
  const doubt = { info: seen.info, isInDoubt: isInDoubt || (before !== undefined && context.isSuspect(before)) };
  const early = last && (await checkBackup(context, last, doubt));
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
      ? await storeAfter(context, first, { last, checked: early, wasInDoubt: doubt.isInDoubt })
      : await storeAll(context, first);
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

interface Stored {
  readonly stored: StoredMessages;
  readonly how: "continued" | "whole";
  readonly checked?: CheckedBackup;
}

const storeAll = async (context: StoreContext, first: SeenStream, known?: StreamRecord): Promise<Stored> => {
  // Without a backup, a killed run may still have stored a part.
  const resumed = known === undefined ? await resume(context, first, undefined) : undefined;
  if (typeof resumed === "object") return { stored: resumed, how: "continued" };
  return { stored: await storeAllMessages(context, first, known), how: "whole" };
};

/** Continues the last backup if the server confirms it, and stores the whole stream otherwise. */
async function storeAfter(
  context: StoreContext,
  first: SeenStream,
  { last, checked, wasInDoubt }: { last: LastBackup; checked: CheckedBackup; wasInDoubt: boolean },
): Promise<Stored> {
  const { record: known } = last;
  if (checked.kind !== "unread" && checked.kind !== "confirmed")
    return { ...(await storeAll(context, first, known)), checked };
  const base = checked.kind === "confirmed" ? checked.record : known;
  const stored = (await resume(context, first, base)) ?? (await storeNewMessages(context, first, base));
  if (typeof stored === "object" && (wasInDoubt || !sizeDisagrees(known, stored))) {
    return { stored, how: "continued", checked };
  }
  const again = await seeStream(context.session, first.info.config.name, context.now);
  if (typeof stored === "object") {
    const inFull = await checkBackup(context, last, { info: again.info, isInDoubt: true });
    const fresh = await seeStream(context.session, first.info.config.name, context.now);
    return await storeAfter(context, fresh, { last, checked: inFull, wasInDoubt: true });
  }
  const verdict: CheckedBackup = stored === undefined ? { kind: "unconfirmed" } : { kind: "diverged", reason: stored };
  return { ...(await storeAll(context, again, known)), checked: verdict };
}

/** Resumes from the checkpoint of a killed run, if there is one after the last backup. */
async function resume(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord | undefined,
): ReturnType<typeof storeNewMessages> {
  const { config, created } = first.info;
  const part = context.run.findPart(context.account, config.name);
  if (part?.created !== created || part.through <= (known?.through ?? 0)) return undefined;
  // The killed run may have started a new branch without reporting it.
  const end = known && (await unlessTooLarge(compareEnd(context, known, first.info)));
  if (known && (end === undefined || end.other !== undefined)) return end?.other;
  const resumed = await storeNewMessages(context, first, part);
  return typeof resumed === "object" ? resumed : undefined;
}

/** The record's `live` field holds the same information more compactly. */
const withoutDeleted = ({ deleted: _deleted, ...state }: StreamState): StreamState => state as StreamState;
