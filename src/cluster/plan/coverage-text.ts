import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { groupDigits, timeText } from "../../text/text.ts";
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
  readonly baseline: StreamCounters | null;
  readonly backup: UsableBackup | null;
  readonly isOwn: boolean;
  readonly unsure: boolean;
  /** The long time from the baseline to the death of its server; null: there is none. */
  readonly unwatched: Period | null;
}

/** Tells a person what a backup keeps of a stream. */
export function coverageText(view: View, facts: CoverageFacts): string {
  const { account, name, created, baseline, backup, isOwn, unsure, unwatched } = facts;
  const key = streamKey(account, name);
  const moved = movedText(view.streamsByKey.get(key)?.movedFrom ?? []);
  const caveat = moved ?? unwatchedText(unwatched);
  const held = baseline === null ? "nobody knows what it held" : `the stream held sequences up to ${baseline.lastSeq}`;
  if (backup === null) return ambiguousText(view, account, name) ?? `${key}: no proven backup, and ${held}${caveat}`;
  if (unsure && moved === null) return `${key}: ${asOfText(backup)}; Relight never saw what it held`;
  const has = `a backup of ${backup.takenAt} ends at ${backup.lastSeq}`;
  if (!isOwn && created !== null) {
    return `${key}: ${has}, but belongs to another stream of that name, created on ${backup.created}; this one was created on ${created}, and ${held}`;
  }
  if (baseline === null) return `${key}: ${has}, and ${held}`;
  const lacks = baseline.lastSeq - backup.lastSeq;
  return `${key}: ${has}, and ${lacks > 0 ? `lacks the last ${lacks} sequences` : held}${caveat}`;
}

/** "comes back as of 2026-12-18 03:10:00 UTC (3,000 messages), and everything after that is lost" */
function asOfText({ takenAt, messages }: UsableBackup): string {
  return `comes back as of ${timeText(takenAt)} (${groupDigits(messages)} messages), and everything after that is lost`;
}

/** A stream that was moved or created again since it was last seen may have new messages. */
function movedText(movedFrom: readonly string[]): string | null {
  if (movedFrom.length === 0) return null;
  const has = movedFrom.length === 1 ? "has" : "have";
  return `; that was on ${movedFrom.join(", ")}, which no longer ${has} it, and nobody knows what was written after that`;
}

function unwatchedText(period: Period | null): string {
  if (period === null) return "";
  const span = spanText(Date.parse(period.until) - Date.parse(period.from));
  return `; Relight last saw it on ${period.from}, up to ${span} before its server died, and does not know what was written in between`;
}

/** Why a backup does not count if several accounts have a stream of this name; null: there is no such backup. */
function ambiguousText(view: View, account: string, name: string): string | null {
  const others = [...(view.owners.get(name) ?? [])].filter((owner) => owner !== account);
  const unsigned = view.backups.get(name)?.find((one) => one.account === null);
  if (unsigned === undefined || others.length === 0) return null;
  return `${account}/${name}: ${unsigned.path} may be of ${others.map((owner) => `${owner}/${name}`).join(", ")}: the backup does not name its account`;
}

export const noLostMessagesText = (key: string): string => `${key}: no backup has any of the lost messages`;

/** For a stream that may not lose its last replica. `lacks`: its `coverageText`. */
export function lastReplicaTexts(view: View, key: string, lacks: string): Pick<Blocker, "text" | "hint"> {
  const copies = (view.copies.get(key) ?? []).map((copy) => copy.key);
  const mirror =
    copies.length > 0 ? ` ${copies.join(", ")} copies from it and may be the best backup: back that up, too.` : "";
  return {
    text: `every replica would be lost: ${lacks}`,
    hint:
      `Bring the server back with its disk, or give a backup that reaches that far (${Flag.backups}, -r). If you can lose what is missing, ` +
      `add ${shellCommand`--allow-loss ${key}`} to this command.${mirror}`,
  };
}

export const shortBackupHint = (key: string): string =>
  `Give a backup that reaches further. If you can lose what the backup lacks, add ${shellCommand`--allow-loss ${key}`} to this command.`;
