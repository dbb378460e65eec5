import { countText } from "../../../text/text.ts";
import { byKey, entryWord, isWrite, type KeysPlan } from "../../plan/keys-plan.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import type { BucketContents } from "./bucket-contents.ts";
import { decideKey } from "./decide-key.ts";
import { deletionDoubts, shortLivedWarnings } from "./deletion-doubts.ts";
import { KeyHistory } from "./key-history.ts";
import { keysRefusals, keysWarnings } from "./keys-checks.ts";
import type { KeysSituation, KeyWrite } from "./keys-situation.ts";
import { RewrittenKeys } from "./rewritten-keys.ts";
import { checkUnrecordedRollback } from "./unrecorded-rollback.ts";

export interface PlannedKeys {
  readonly plan: KeysPlan;
  readonly warnings: readonly string[];
  /** With any of these, nothing is written. */
  readonly refusals: readonly Refusal[];
  readonly writes: readonly KeyWrite[];
}

export const nanosecondsOf = (time: Date): bigint => BigInt(time.getTime()) * 1_000_000n;

/**
 * Plans the writes that restore a live KV bucket or object store. With a point in time (`to`), every selected key is
 * reverted to it, and newer keys are deleted. Without one, only lost keys are restored, and newer writes win. Pure.
 */
export function planKeys(situation: KeysSituation): PlannedKeys {
  const { kind, info, to, revision, selection, settled } = situation;
  const history = new KeyHistory(situation);
  const changes: KeyWrite[] = [];
  // `settled` counts the keys that a first pass found to need no write. They are not in the history.
  const counts = { unchanged: settled?.unchanged ?? 0, newer: settled?.newer ?? 0 };
  const rewritten = new RewrittenKeys(settled?.rewritten);
  const fromIncident = new RewrittenKeys();
  for (const key of history.keys()) {
    if (!selection.has(key)) continue;
    // The name of an object may contain a wildcard, and a revision never deletes a key.
    if (revision && (key !== revision.key || !history.wanted.has(key))) continue;
    const decision = decideKey(key, history, situation);
    if (decision === "absent") continue;
    const restored = typeof decision === "object" ? decision.old : undefined;
    if (decision === "rewritten") rewritten.add(key);
    if (restored && history.replacesBaseline(key, restored)) fromIncident.add(key);
    if (typeof decision === "object") changes.push(decision);
    else if (decision === "unchanged") counts.unchanged++;
    else counts.newer++;
  }

  const { gap, backupsBeforeLoss } = history;
  const mayLackWrites = to ? gap !== undefined : hasUnknownWrites(backupsBeforeLoss.at(-1), situation, changes);
  const plan: KeysPlan = {
    stream: info.config.name,
    kind,
    to: to?.toISOString() ?? null,
    ...(revision && { revision }),
    keys: changes.map(({ planned }) => planned).sort(byKey),
    ...counts,
    ...rewritten.field,
    ...(fromIncident.field.rewritten && { fromIncident: fromIncident.field.rewritten }),
    ...(situation.isForeign && { isForeign: true }),
    ...(mayLackWrites && { unknownWrites: { since: gap?.since ?? null } }),
  };
  const writes = changes.filter(({ planned }) => isWrite(planned));
  const checked = { ...situation, writes: writes.map(({ old }) => old?.entry) };
  const rollback = checkUnrecordedRollback(situation);
  const refusals = [...keysRefusals(checked), ...revisionRefusals(plan), ...rollback.refusals];
  if (refusals.length > 0) return { plan, warnings: [], refusals, writes };

  const doubts = to
    ? [...rollback.warnings, ...purgeDoubts(writes, situation, to)]
    : massDeletionDoubts(plan, writes, history, situation);
  const warnings = [...(gap ? [gap.warning] : []), ...doubts, ...incidentWarnings(plan), ...keysWarnings(checked)];
  return { plan, warnings, refusals, writes };
}

/** A revision that only the live history had may have been evicted since it was chosen. */
function revisionRefusals({ revision, keys, unchanged }: KeysPlan): Refusal[] {
  if (!revision || keys.length + unchanged > 0) return [];
  const text = `revision ${revision.sequence} of "${revision.key}" is no longer available`;
  return [{ code: "no-match", text, hint: "Select another revision." }];
}

function incidentWarnings({ fromIncident, kind }: KeysPlan): string[] {
  if (!fromIncident) return [];
  const keys = countText(fromIncident.count, entryWord(kind));
  return [`${keys} will get a value that was written between two losses, instead of the value from before the first`];
}

function massDeletionDoubts(
  plan: KeysPlan,
  writes: readonly KeyWrite[],
  history: KeyHistory,
  situation: KeysSituation,
): string[] {
  const { deleted } = history;
  const { kind, backups, evidence = [], live } = situation;
  const revivals = writes.flatMap(({ live: marker, old }) => {
    const after = deleted.startOf(marker);
    return marker && old && after !== undefined ? { marker, value: old.entry, after } : [];
  });
  return [
    ...deleted.warnings(plan.keys, kind),
    ...deletionDoubts(revivals, [...backups, ...evidence, live], entryWord(kind)),
    ...shortLivedWarnings(history.shortLivedMarkers(situation), entryWord(kind)),
  ];
}

/**
 * Whether the bucket may have lost writes that came after its backup. Gapless sequences after the backup's end rule that
 * out only if the bucket continues the backup. After a rollback, new writes take the sequences of the lost ones.
 */
function hasUnknownWrites(
  backup: BucketContents | undefined,
  { live, backups }: KeysSituation,
  changes: readonly KeyWrite[],
): boolean {
  if (!backup) return false;
  const { created, lastSequence } = backup.origin;
  const laterStates = [...backups.slice(backups.indexOf(backup) + 1), live];
  const endedEarlier = laterStates.some(({ origin }) => origin.lastSequence < lastSequence);
  const reusesSequences = live.timeAtBackupEnd > backup.timeAtBackupEnd;
  const hasOutdatedEntry = changes.some(({ live: entry, old }) => entry && old && entry.time < old.entry.time);
  if (live.origin.created !== created || endedEarlier || reusesSequences || hasOutdatedEntry) return true;
  return live.sequences.above(lastSequence).count < live.origin.lastSequence - lastSequence;
}

/** A purge has no timestamp, so the keys that it removed may have been gone at the point in time already. */
function purgeDoubts(writes: readonly KeyWrite[], { backups, live, revision }: KeysSituation, to: Date): string[] {
  if (revision) return [];
  const isInDoubt = ({ old }: KeyWrite): boolean => {
    if (!old || old.from === live || old.from.origin.isOfMoment) return false;
    const { entry, from } = old;
    const [next = live] = backups.slice(backups.indexOf(from) + 1);
    const isBackupBeforeTime = Date.parse(from.origin.takenAt ?? "") < to.getTime();
    const vanishedWithoutMarker = !next.newest.has(entry.name);
    return isBackupBeforeTime && vanishedWithoutMarker;
  };
  const { length } = writes.filter(isInDoubt);
  return length > 0
    ? [
        `${countText(length, "value")} may not have existed at the specified time (purged or deleted at an unknown time after the backup)`,
      ]
    : [];
}
