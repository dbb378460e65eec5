import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { countText, timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import type { StreamCounters } from "../state/cluster-state.ts";
import { streamKey } from "../state/ledger.ts";
import type { Blocker } from "./cluster-plan.ts";
import type { UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

export interface Period {
  readonly from: string;
  readonly until: string;
}

/** What `coverageOf` has found out about a stream and its best backup. */
interface CoverageFacts {
  readonly account: string;
  readonly name: string;
  readonly created: string | null;
  /** The stream's counters when it was last seen intact. */
  readonly baseline: StreamCounters | null;
  readonly backup: UsableBackup | null;
  /** The backup is of this stream, not of another one with the same name. */
  readonly isOwn: boolean;
  /** Nothing is known to be missing from the backup, but the stream's last sequence is uncertain. */
  readonly unsure: boolean;
  /** The time between the baseline and the server's failure; null: it was short or is unknown. */
  readonly unwatched: Period | null;
}

/** Tells a person what a backup keeps of a stream. */
export function coverageText(view: View, facts: CoverageFacts): string {
  const { account, name, created, baseline, backup, isOwn, unsure, unwatched } = facts;
  const key = streamKey(account, name);
  const moved = movedText(view.streamsByKey.get(key)?.movedFrom ?? []);
  const caveat = moved ?? unwatchedText(unwatched);
  const baselineText =
    baseline === null
      ? "last sequence of the stream: unknown"
      : `last known sequence of the stream: ${baseline.lastSeq}`;
  if (backup === null)
    return ambiguousText(view, account, name) ?? `${key} has no verified backup (${baselineText})${caveat}`;
  if (unsure && moved === null) return `${key} ${asOfText(backup)} (${baselineText})`;
  const backupText = `the backup of ${key} from ${backup.takenAt} ends at sequence ${backup.lastSeq}`;
  if (!isOwn && created !== null) {
    return (
      `${backupText} (${baselineText}). The backup belongs to a different stream with the same name ` +
      `(created ${backup.created}, expected ${created})`
    );
  }
  if (baseline === null) return `${backupText} (${baselineText})`;
  const missingCount = baseline.lastSeq - backup.lastSeq;
  const comparison =
    missingCount > 0 ? `and is missing the last ${countText(missingCount, "sequence number")}` : `(${baselineText})`;
  return `${backupText} ${comparison}${caveat}`;
}

/** "will be restored to 2026-12-18 03:10:00 UTC (3,000 messages), and any later messages will be lost" */
function asOfText({ takenAt, messages }: UsableBackup): string {
  return (
    `will be restored to ${timeText(takenAt)} (${countText(messages, "message")}), and any later messages will be ` +
    "lost"
  );
}

/** A stream that was moved or created again since it was last seen may have new messages. */
function movedText(movedFrom: readonly string[]): string | null {
  if (movedFrom.length === 0) return null;
  return `. The stream is no longer on ${movedFrom.join(", ")}, so any later writes are unknown`;
}

function unwatchedText(period: Period | null): string {
  if (period === null) return "";
  const span = spanText(Date.parse(period.until) - Date.parse(period.from));
  return (
    `. The stream was last seen at ${period.from}, up to ${span} before its server failed, so any later writes are ` +
    "unknown"
  );
}

/** Why a backup does not count if several accounts have a stream of this name; null: there is no such backup. */
function ambiguousText(view: View, account: string, name: string): string | null {
  const others = [...(view.owners.get(name) ?? [])].filter((owner) => owner !== account);
  const withoutAccount = view.backups.get(name)?.find((backup) => backup.account === null);
  if (withoutAccount === undefined || others.length === 0) return null;
  return (
    `${account}/${name}: backup ${withoutAccount.path} does not record its account and may belong to ` +
    `${others.map((owner) => `${owner}/${name}`).join(", ")}`
  );
}

export const noLostMessagesText = (key: string): string => `no backup of ${key} contains any of the lost messages`;

/** For a stream that may not lose its last replica. `lacks`: its `coverageText`. */
export function lastReplicaTexts(view: View, key: string, lacks: string): Pick<Blocker, "text" | "hint"> {
  const copies = (view.copies.get(key) ?? []).map((copy) => copy.key);
  const mirror =
    copies.length > 0 ? ` Also back up ${copies.join(", ")}, which may contain the most complete copy of ${key}.` : "";
  return {
    text: `all replicas would be lost, and ${lacks}`,
    hint:
      `Restart the server with its disk, or specify a complete backup (${Flag.backups}, -r). ` +
      `To accept the data loss instead, pass ${shellCommand`--allow-loss ${key}`}.${mirror}`,
  };
}

export const shortBackupHint = (key: string): string =>
  `Specify a more recent backup, or pass ${shellCommand`--allow-loss ${key}`} to accept the data loss.`;
