// Which of a stream's findings are still open, and what they mean. Every view words them through `streamNotices`.
import { limitNames } from "../../jetstream/limit-of.ts";
import { countText, groupDigits, nameList, shortNameList, timeText } from "../../text/text.ts";
import { dayMs } from "../../time/duration.ts";
import type { RestoreRecord } from "../restores/restore-records.ts";
import type { Finding, LostPosition, Removal } from "../snapshots/finding.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";
import { consumerAccidentText } from "./consumer-accident.ts";

type Entry = Pick<StreamEntry, "account" | "stream" | "takenAt" | "findings">;

/** A change that nobody has undone for this long was meant. */
const rememberedMs = 30 * dayMs;

/** Both times are RFC 3339. Pure. */
export const isRemembered = (since: string, now: string): boolean => Date.parse(now) - Date.parse(since) < rememberedMs;

/** Whether somebody may still need the messages. Pure. */
export const isNeeded = ({ unreceivedBy, isUnread }: Removal): boolean => Boolean(unreceivedBy || isUnread);

/** The entry's findings that neither time nor one of the `restores` since its backup has ended. Pure. */
export function openFindings(
  { findings = [], takenAt }: Entry,
  restores: readonly RestoreRecord[],
): readonly Finding[] {
  const local = restores.filter(({ isElsewhere }) => !isElsewhere);
  return findings.filter((finding) => !hasAged(finding, takenAt) && !local.some((restore) => ends(restore, finding)));
}

function hasAged(finding: Finding, now: string): boolean {
  if (finding.kind === "restart" || (finding.kind === "removal" && isNeeded(finding))) return false;
  return !isRemembered(finding.kind === "removal" ? finding.backupAt : finding.seenAt, now);
}

function ends(restore: RestoreRecord, finding: Finding): boolean {
  const { action, backups, movedConsumers = [], removals = [], skipping = [], renumbered } = restore;
  switch (finding.kind) {
    case "consumer":
      if (movedConsumers.includes(finding.consumer)) return true;
      if (action === "create" || action === "replace") return !skipping.some(({ name }) => name === finding.consumer);
      return renumbered !== undefined && !finding.skipped;
    case "restart":
      return undoesRestart(restore, { takenAt: finding.backupAt, pinnedAt: finding.seenAt });
    case "uncompared":
      return action === "replace";
    case "removal": {
      if (action === "replace" || removals.includes(finding.backupAt)) return true;
      if (finding.lowered && !isNeeded(finding)) return endsLowering(restore, finding);
      const { recordAt, backupAt, followedAt, lastRecordAt = followedAt ?? recordAt } = finding;
      const hasFirst = backups.some((time) => time >= recordAt && time <= (followedAt ?? backupAt));
      return hasFirst && backups.some((time) => time >= lastRecordAt);
    }
  }
}

/** A lowered limit that has harmed nobody also ends with the undo of a later loss, so that a repeated undo raises no limit. */
export const endsLowering = (
  { action, backups }: Pick<RestoreRecord, "action" | "backups">,
  { recordAt }: Pick<Removal, "recordAt">,
): boolean => action === "create" || action === "replace" || (backups.toSorted()[0] ?? "") >= recordAt;

/** The undo of a later purge reads only backups from after the restart. A restore from a directory names no backup. Pure. */
export function undoesRestart(
  { at, returned, backups }: RestoreRecord,
  { takenAt, pinnedAt = at }: { readonly takenAt: string; readonly pinnedAt?: string | undefined },
): boolean {
  const mayIncludeBackup = backups.length === 0 || backups.some((time) => time < pinnedAt);
  return at > takenAt && returned > 0 && mayIncludeBackup;
}

/** Open findings as people read them. A warning is an alarm that pages nobody, and a note changes no state. */
export interface StreamNotice extends Pick<StreamEntry, "account" | "stream"> {
  readonly kind: Finding["kind"];
  readonly severity: "warning" | "note";
  /** Set if an undo has to name this consumer. */
  readonly consumer?: string | undefined;
  /** How many messages were removed or skipped. */
  readonly messages?: number | undefined;
  /** No readable backup has any of those messages. */
  readonly isUnrecoverable?: true | undefined;
  /** It begins with the stream or the consumer, and has no full stop. */
  readonly text: string;
  /** When a backup found it; RFC 3339. */
  readonly since: string;
}

/** One notice for all removals of a stream, one for each consumer, one for its restarts, and one for its missed comparisons. Pure. */
export function streamNotices(
  { account, stream }: Pick<StreamEntry, "account" | "stream">,
  findings: readonly Finding[],
): readonly StreamNotice[] {
  const name = `${account}/${stream}`;
  const removals = findings.filter((finding) => finding.kind === "removal");
  const restart = findings.find((finding) => finding.kind === "restart");
  const uncompared = findings.find((finding) => finding.kind === "uncompared");
  const notices = [
    removals.length > 0 && describeRemovals(name, removals),
    ...findings.filter((finding) => finding.kind === "consumer").map((lost) => describePosition(name, lost)),
    restart && {
      kind: "restart" as const,
      severity: "note" as const,
      text: `${name} (memory storage) was emptied by a server restart`,
      since: restart.seenAt ?? restart.backupAt,
    },
    uncompared && {
      kind: "uncompared" as const,
      severity: "warning" as const,
      isUnrecoverable: true as const,
      text: `${name} could not be checked for data loss, because its backup at ${timeText(uncompared.backupAt)} cannot be read`,
      since: uncompared.seenAt,
    },
  ];
  return notices.flatMap((notice) => (notice ? { account, stream, ...notice } : []));
}

/** The warnings that this run has raised or extended. A run does not repeat those of earlier ones. Pure. */
export function newWarnings({ streams, started }: Snapshot): readonly StreamNotice[] {
  return streams.flatMap(({ account, stream, findings = [] }) => {
    const hasNewRemoval = findings.some((finding) => finding.kind === "removal" && finding.seenAt >= started);
    return streamNotices({ account, stream }, findings).filter(
      ({ severity, kind, since }) => severity === "warning" && (kind === "removal" ? hasNewRemoval : since >= started),
    );
  });
}

type Described = Omit<StreamNotice, "account" | "stream">;

function describeRemovals(name: string, removals: readonly Removal[]): Described {
  const { messages, text } = summarizeRemovals(removals);
  const since = removals.map(({ seenAt }) => seenAt).sort()[0] as string;
  const severity = removals.some(isNeeded) ? "warning" : "note";
  const unsaved = removals.reduce((sum, { count, isUnsaved }) => sum + (isUnsaved ? count : 0), 0);
  const described = { kind: "removal", severity, messages, text: `${name} ${text}`, since } as const;
  if (unsaved === 0) return described;
  if (unsaved < messages)
    return { ...described, text: `${described.text}. No backup has ${groupDigits(unsaved)} of them` };
  return { ...described, text: `${described.text}. No backup has them`, isUnrecoverable: true };
}

/** "lost 900 messages after the backup at ...". Pure. */
function summarizeRemovals(removals: readonly Removal[]): { readonly messages: number; readonly text: string } {
  const messages = removals.reduce((sum, { count, omitted = 0 }) => sum + count + omitted, 0);
  const backupAt = removals.map((removal) => removal.backupAt).sort()[0] as string;
  const limits = limitNames.filter((limit) => removals.some(({ lowered }) => lowered && limit in lowered.to));
  const extent = removals.every(({ lowered }) => lowered) ? "because" : "in part because";
  const cause =
    limits.length > 0
      ? `, ${extent} ${nameList(limits)} ${limits.length === 1 ? "was" : "were"} lowered`
      : ". No limit explains the removal";
  const consumers = [...new Set(removals.flatMap(({ unreceivedBy = [] }) => unreceivedBy))];
  const names = shortNameList(consumers.map((consumer) => `"${consumer}"`));
  let who = removals.some(({ isUnclear }) => isUnclear) ? ", but a short-lived consumer could" : "";
  if (consumers.length > 0) who = `. ${consumers.length === 1 ? "Consumer" : "Consumers"} ${names} missed messages`;
  return {
    messages,
    text: `lost ${countText(messages, "message")} after the backup at ${timeText(backupAt)}${cause}${who}`,
  };
}

function describePosition(name: string, lost: LostPosition): Described {
  const { consumer, cause, backupAt, seenAt, skipped, skippedAt: since = seenAt } = lost;
  const text = consumerAccidentText({ stream: name, consumer, kind: cause, backup: backupAt, skipped });
  return { kind: "consumer", severity: skipped ? "warning" : "note", consumer, messages: skipped, text, since };
}
