import { isBucketName } from "../../archive/read/bucket-content.ts";
import type { LossKind } from "../../backup/loss/compare-states.ts";
import { readExpired } from "../../backup/loss/expired-messages.ts";
import { type LaterStream, lossBetween } from "../../backup/loss/loss-between.ts";
import type { Span } from "../../backup/loss/losses-in-log.ts";
import { exactState } from "../../backup/reader/live-messages.ts";
import { estimateRestoredRecord } from "../../backup/repository/check-restores.ts";
import { compareEnd } from "../../backup/repository/continue-stream.ts";
import { readCreationEvidence } from "../../backup/repository/read-creation-evidence.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import {
  inEffect,
  isMadeBy,
  isSuperseded,
  isUndone,
  type RestoreRecord,
} from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { currentDate } from "../../system/context.ts";
import { accident, type FoundAccident, withCause } from "./accident.ts";
import { countLiveKeys } from "./deleted-keys.ts";
import { massDeletionAccident } from "./mass-deletion.ts";
import { lastStates, type Search, snapshotOf } from "./search.ts";

/** A backup may have recorded why the stream is gone, unless a restore has created it again since. */
export async function deletionAccident(search: Search, last: StreamEntry): Promise<FoundAccident> {
  const [loss] = search.statusOf(last, { exists: false }).losses;
  return withCause(accident("vanished", last, await lastStates(search, last)), loss);
}

/** The loss that the live stream shows against its last backup. `evenSmall`: also one of a few messages. */
export async function accidentSinceBackup(
  search: Search,
  last: StreamEntry,
  info: StreamInfo | undefined,
  evenSmall: boolean,
): Promise<FoundAccident | undefined> {
  if (!info) return await deletionAccident(search, last);
  const known = await search.repository.readRecord(last.record);
  const restored = search.restores.findLast((one) => keyOf(one) === keyOf(last));
  // A follower has the deletions too, so they are counted from the backup that it builds on.
  const base = isBucketName(last.stream) ? await snapshotOf(search, last) : undefined;
  const count = base && (await countLiveKeys(search.session, base.record, info));
  const markers = () => (last.stream.startsWith("KV_") ? count?.markers : undefined);
  const later = { ...(await lookAtLive(search, last, known, info)), markers };
  // After an append, or an undo that had nothing to restore, the stream still lacks the old sequences.
  const hadNothingToRestore = known.live.count === 0 || (restored?.action === "keys" && restored.returned === 0);
  const keepsSequences = restored?.action === "append" || hadNothingToRestore;
  const isUndoneInPlace = keepsSequences && isUndone(search.since(last), last);
  // After a restart, a cluster may tell the creation time of the backup again.
  const isSame = later.isRestored || info.created === known.created;
  // A restore of an earlier state is no accident. An undo that names the stream takes it back, if that can be merged.
  const mayTakeBack = evenSmall && !isMqttStream(last.stream);
  const isSetBack = isSame && !mayTakeBack && isSuperseded(search.since(last), known.takenAt);
  const baseline = chooseBaseline(known, search.since(last), later);
  const isComparable = baseline === known && search.since(last).length === 0 && !removesAcknowledged(info.config);
  const expired = isComparable ? await readLiveExpired(search, known, later) : undefined;
  const kind =
    (isUndoneInPlace || isSetBack ? undefined : lossBetween(baseline, { ...later, expired }, evenSmall)) ??
    (restored && lossSince(restored, last, later.info, isSame));
  // Only an undo of keys takes deletions back. A recreated bucket may have them again.
  const isSettled = isSetBack || (restored?.action === "keys" && isUndone(search.since(last), last));
  const mayHaveDeletions = base && count && (!kind || kind === "messages-lost") && !isSettled;
  const deletion = mayHaveDeletions && (await massDeletionAccident(search, { last, base, info, count }, evenSmall));
  if (deletion) return deletion;
  if (kind) return accident(kind, last, await lastStates(search, last));
  if (!last.record.followed || !evenSmall || (restored?.at ?? "") > last.record.followed.since) return undefined;
  // The follower has gone on after such a loss, so its last state does not show it.
  return await accidentWithin(search, { ...(await snapshotOf(search, last)), later }, true);
}

/**
 * A rollback that the counters do not show, because the stream has grown past its old end. The undo of an earlier loss
 * must not come first: the next backup would take the replaced messages for that undo's work.
 */
export async function hiddenRollback(
  search: Search,
  last: StreamEntry,
  info: StreamInfo,
): Promise<FoundAccident | undefined> {
  const mayUndoEarlierLoss = search.statusOf(last).losses.length > 0 && search.since(last).length === 0;
  if (!mayUndoEarlierLoss || isBucketName(last.stream)) return undefined;
  const end = await unlessTooLarge(compareEnd(search, await search.repository.readRecord(last.record), info));
  return end?.other === undefined ? undefined : accident("went-back", last, await lastStates(search, last));
}

/**
 * The state to compare the live stream with: its last backup, unless a merge has renumbered that backup's messages. Pure.
 *
 * For example, the backup has 1 to 14. A merge restores 25 to 77, and moves those 14 messages to 78 to 91. Compared with
 * the backup, the stream would look purged, so it is compared with what the last restore left.
 */
function chooseBaseline(
  backup: StreamRecord,
  restoresSinceBackup: readonly RestoreRecord[],
  { info, live }: LaterStream,
): StreamRecord {
  const restores = inEffect(restoresSinceBackup);
  const lastMessageNs = parseRfc3339(backup.state.last_ts) ?? 0n;
  const isRenumbered = restores.some(
    ({ at, renumbered }) => renumbered && at > backup.takenAt && BigInt(renumbered.since) <= lastMessageNs,
  );
  const lastRestore = restores.at(-1);
  if (!isRenumbered || !lastRestore || !live) return backup;
  return estimateRestoredRecord(lastRestore.after, backup, { info, live });
}

/** The live stream. `known`: the record of its last backup. */
export async function lookAtLive(
  search: Search,
  last: StreamEntry,
  known: StreamRecord,
  info: StreamInfo,
): Promise<LaterStream> {
  const now = (): string => currentDate().toISOString();
  const exact = await exactState(search.session, { info, takenAt: now() }, { known, now });
  const restored = search.restores.findLast((one) => keyOf(one) === keyOf(last));
  const isRestored = restored !== undefined && isMadeBy(restored, info.created, known.created);
  const { server, consumers } = await readCreationEvidence(search.session, known, info);
  return { info: exact?.info ?? info, live: exact?.live, server, consumers, at: now(), isRestored };
}

/** The messages of `known` that the live stream may have lost to their TTLs. */
export const readLiveExpired = async ({ repository }: Search, known: StreamRecord, { info, live, at }: LaterStream) =>
  live && (await readExpired(repository, known, { info, live }, { now: () => at }));

/** The loss in a span, with the followed states just before it. `isLast`: its log is searched at any age. */
export async function accidentWithin(search: Search, span: Span, isLast = false): Promise<FoundAccident | undefined> {
  const { entry, record, later } = span;
  const kind = lossBetween(record, later, true);
  const followed =
    kind && kind !== "messages-lost" ? [] : await search.log.statesBefore(span, isLast || kind !== undefined);
  const entries = [...(kind ? [entry] : []), ...followed];
  const newest = entries.at(-1);
  const states = entries.map((one) => ({ entry: one }));
  return newest && accident(kind ?? "messages-lost", newest, states);
}

/** A loss after a restore that no backup has followed. `isSame`: nobody has created the stream again since. */
function lossSince(
  { at, after }: RestoreRecord,
  last: StreamEntry,
  info: StreamInfo,
  isSame: boolean,
): LossKind | undefined {
  if (at <= last.takenAt || after.messages === 0) return undefined;
  if (!isSame) return "created-anew";
  if (info.state.last_seq < after.lastSequence) return "went-back";
  // Devices that return write all their sessions again.
  if (isMqttStream(info.config.name)) return undefined;
  const { retention = "limits" } = info.config;
  return retention === "limits" && info.state.first_seq > after.lastSequence ? "messages-lost" : undefined;
}
