/**
 * Detects losses without a ledger baseline, by comparing each stream with its backups. This is how a host that has
 * never probed the cluster notices that a stream was emptied.
 *
 * Backups arrive sorted by last sequence, highest first. A backup's `role` is absent if it is part of a backup of a
 * whole account, "single" if it is judged on its own, and "superseded" if its stream has been recreated and backed up
 * since.
 */
import { reusesSequences } from "../../backup/loss/history-trace.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import { timeText } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { ObservedStream, StreamCounters } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import { creationTimes, isBackupOf } from "../state/stream-identity.ts";
import { isNamedByOperator, type UsableBackup } from "./plan-request.ts";
import type { View } from "./view.ts";

/** A stream that holds less than its backup. That is a loss, because sequences never go back by themselves. */
export interface LessThanBackup {
  readonly account: string;
  readonly name: string;
  readonly key: string;
  readonly health: StreamHealth | null;
  readonly backup: UsableBackup;
  /** The backup is of this stream. False: it is of an earlier stream with the same name, or nobody can tell. */
  readonly same: boolean;
  readonly text: string;
}

/**
 * Backups within this time of the newest one count as the same run. A stream that is only in older backups had already
 * been deleted by that run, so it is not reported as missing.
 */
const sameRunMs = 3_600_000;

/** The streams that contain less than a backup of theirs. Pure. */
export function lessThanBackups(view: View): readonly LessThanBackup[] {
  const accountWideBackups = view.request.backups.filter(({ role }) => role === undefined);
  const latestRunMs = Math.max(...accountWideBackups.map(({ takenAt }) => Date.parse(takenAt)));
  const shortfalls: LessThanBackup[] = [];
  for (const [name, backupsWithName] of view.backups) {
    for (const [account, backups] of Map.groupBy(backupsWithName, (backup) => accountOf(view, backup))) {
      if (account === null) continue;
      const key = streamKey(account, name);
      const health = view.streamsByKey.get(key) ?? null;
      const shortfall =
        health === null
          ? checkMissingStream(view, { account, key }, backups, latestRunMs)
          : checkExistingStream(view, health, backups);
      if (shortfall) shortfalls.push({ account, name, key, health, ...shortfall });
    }
  }
  return shortfalls;
}

/** The backup's account. If it records none, that of the only matching stream; null: ambiguous. */
function accountOf(view: View, backup: UsableBackup): string | null {
  if (backup.account !== null) return backup.account;
  const owners = [...(view.owners.get(backup.stream) ?? [])];
  if (owners.length <= 1) return owners[0] ?? connectedAccount(view);
  const streams = owners.flatMap((owner) => view.streamsByKey.get(streamKey(owner, backup.stream)) ?? []);
  const exactMatches = streams.filter(({ seen }) => seen && creationTimes(seen).includes(backup.created ?? ""));
  const likelyMatches = streams.filter(({ seen, state }) => seen && isBackupOf(backup, creationTimes(seen), state));
  const [only, second] = exactMatches.length > 0 ? exactMatches : likelyMatches;
  return only && !second ? only.account : null;
}

/** Whether a stream has newer messages under the sequences of its backup. */
export function beganAgain(stream: ObservedStream, { trace, settings, created }: UsableBackup): boolean {
  // A memory stream may be restored by publishing, which gives new times to the stream and its messages.
  const mayBeRestored = settings?.storage === "memory" && !isAmong(created ?? "", creationTimes(stream));
  return !mayBeRestored && reusesSequences(knownOr(stream.state, null), trace);
}

const connectedAccount = ({ request }: View): string | null => knownOr(request.clusterState.later.sight.account, null);

type Shortfall = Pick<LessThanBackup, "backup" | "same" | "text">;

/**
 * When the stream's state was last accepted as correct, so that older backups show no loss. The operator can do that,
 * and the ledger does it automatically when a client deletes the stream. "" means never, and sorts before any time.
 */
function acceptanceTimes(
  view: View,
  key: string,
): { readonly acceptedAt: string; readonly acceptedByOperatorAt: string } {
  const { accepted = {}, deletedOnRequest = {} } = view.request.ledger;
  const acceptedAt = accepted[key] ?? "";
  const wasAutomatic = acceptedAt === deletedOnRequest[key];
  return { acceptedAt, acceptedByOperatorAt: wasAutomatic ? "" : acceptedAt };
}

/** Compares a stream with its current backups, and then with each superseded one, newest first. */
function checkExistingStream(view: View, stream: StreamHealth, backups: readonly UsableBackup[]): Shortfall | null {
  const { acceptedAt, acceptedByOperatorAt } = acceptanceTimes(view, stream.key);
  // A request to restore the stream overrides an automatic acceptance.
  const cutoffTime = isNamedByOperator(view.request.words, stream.key) ? acceptedByOperatorAt : acceptedAt;
  const current = backups.filter(({ takenAt, role }) => role !== "superseded" && takenAt > cutoffTime);
  const superseded = backups
    .filter(({ takenAt, role }) => role === "superseded" && takenAt > acceptedByOperatorAt)
    .sort((a, b) => (a.takenAt < b.takenAt ? 1 : -1));
  let shortfall = compareWithLiveStream(stream, current);
  for (const backup of superseded) shortfall ??= compareWithLiveStream(stream, [backup]);
  return shortfall;
}

function checkMissingStream(
  view: View,
  { account, key }: Pick<LessThanBackup, "account" | "key">,
  backups: readonly UsableBackup[],
  latestRunMs: number,
): Shortfall | null {
  const { acceptedAt } = acceptanceTimes(view, key);
  const backup = backups.find(({ takenAt, role }) => role !== "superseded" && takenAt > acceptedAt);
  if (backup === undefined) return null;
  // If the ledger has the stream, the comparison with the ledger already reports it.
  if (view.memory.has(key)) return null;
  const { accounts } = view.request.clusterState.later;
  const isAccountListed = accounts.some(({ name, inventory }) => name === account && isKnown(inventory));
  const isInLatestRun = backup.role === "single" || Date.parse(backup.takenAt) >= latestRunMs - sameRunMs;
  if (!isAccountListed || !isInLatestRun) return null;
  return { backup, same: false, text: `${key} does not exist, but ${backupEndText(backup)}` };
}

function compareWithLiveStream(stream: StreamHealth, candidates: readonly UsableBackup[]): Shortfall | null {
  const { key, leader, seen: observed, state } = stream;
  if (leader === null || observed === null || state === null) return null;
  const backups = candidates.filter((candidate) => !isReplacementIntact(candidate, state));
  const backupWithReusedSequences = backups.find((candidate) => beganAgain(observed, candidate));
  const backup = backupWithReusedSequences ?? backups[0];
  if (backup === undefined || backup.messages === 0) return null;
  const isSuperseded = backup.role === "superseded";
  const same = !isSuperseded && isBackupOf(backup, creationTimes(observed), state);
  if (backupWithReusedSequences && state.lastSeq >= backup.lastSeq) {
    return { backup, same, text: `${key} reused sequence numbers for new messages (${backupEndText(backup)})` };
  }
  // A replica that is still catching up may briefly lead, so nothing is lost while any replica has the messages.
  const states = [state, ...knownOr(observed.replicas, []).map((replica) => replica.state)];
  if (states.some(({ lastSeq }) => lastSeq >= backup.lastSeq)) return null;
  const recreated = isSuperseded ? " was recreated and" : "";
  return { backup, same, text: `${key}${recreated} ends at sequence ${state.lastSeq}, but ${backupEndText(backup)}` };
}

/** A backup from before a deliberate replace shows a loss only if the stream has lost what the replace restored. */
const isReplacementIntact = ({ replacedWith }: UsableBackup, state: StreamCounters): boolean =>
  replacedWith !== undefined && state.lastSeq >= replacedWith.lastSeq && !reusesSequences(state, replacedWith);

const backupEndText = ({ takenAt, lastSeq }: UsableBackup): string =>
  `the backup from ${timeText(takenAt)} ends at sequence ${lastSeq}`;
