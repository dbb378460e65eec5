import { reusesSequences } from "../../backup/loss/history-trace.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import { timeText } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { ObservedStream } from "../state/cluster-state.ts";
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
 * The longest time that one backup of an account takes, in ms. A stream that is only in an older backup was gone by the
 * newest.
 */
const sameRunMs = 3_600_000;

/**
 * Compares the streams with their backups, without the ledger's memory of the cluster. If a person accepted a stream as
 * it is, older backups do not count. Pure.
 */
export function lessThanBackups(view: View): readonly LessThanBackup[] {
  const ofAccounts = view.request.backups.filter(({ role }) => role === undefined);
  const newest = Math.max(...ofAccounts.map(({ takenAt }) => Date.parse(takenAt)));
  return [...view.backups.values()].flatMap((backups) =>
    [...Map.groupBy(backups, (one) => accountOf(view, one))].flatMap(([account, own]) =>
      account === null ? [] : judgeAll(view, account, own, newest),
    ),
  );
}

/** Whose backup it is. If several accounts have a stream of its name, the streams tell. null: they do not. */
function accountOf(view: View, backup: UsableBackup): string | null {
  if (backup.account !== null) return backup.account;
  const owners = [...(view.owners.get(backup.stream) ?? [])];
  if (owners.length <= 1) return owners[0] ?? ownAccount(view);
  const streams = owners.flatMap((owner) => view.streamsByKey.get(streamKey(owner, backup.stream)) ?? []);
  const exact = streams.filter(({ seen }) => seen && creationTimes(seen).includes(backup.created ?? ""));
  const likely = streams.filter(({ seen, state }) => seen && isBackupOf(backup, creationTimes(seen), state));
  const [only, second] = exact.length > 0 ? exact : likely;
  return only && !second ? only.account : null;
}

/** Whether a stream has newer messages under the sequences of its backup. */
export function beganAgain(stream: ObservedStream, { trace, settings, created }: UsableBackup): boolean {
  // A memory stream may be restored by publishing, which gives new times to the stream and its messages.
  const mayBeRestored = settings?.storage === "memory" && !isAmong(created ?? "", creationTimes(stream));
  return !mayBeRestored && reusesSequences(knownOr(stream.state, null), trace);
}

const ownAccount = ({ request }: View): string | null => knownOr(request.clusterState.later.sight.account, null);

/** The backups of the present stream come first, then those of earlier streams of its name, the newest first. */
function judgeAll(
  view: View,
  account: string,
  backups: readonly UsableBackup[],
  newest: number,
): readonly LessThanBackup[] {
  const key = streamKey(account, backups[0]?.stream ?? "");
  const { accepted = {}, deletedOnRequest = {} } = view.request.ledger;
  const since = accepted[key] ?? "";
  // The repository keeps these until a person gives them up. That somebody deleted the stream does not say so.
  const decided = since === deletedOnRequest[key] ? "" : since;
  const from = isNamedByOperator(view.request.words, key) && view.streamsByKey.has(key) ? decided : since;
  const present = backups.filter(({ takenAt, role }) => takenAt > from && role !== "superseded");
  const earlier = backups
    .filter(({ takenAt, role }) => takenAt > decided && role === "superseded" && view.streamsByKey.has(key))
    .sort((a, b) => (a.takenAt < b.takenAt ? 1 : -1));
  return [present, ...earlier.map((one) => [one])].flatMap((some) => judge(view, account, some, newest)).slice(0, 1);
}

function judge(
  view: View,
  account: string,
  counted: readonly UsableBackup[],
  newest: number,
): readonly LessThanBackup[] {
  const name = counted[0]?.stream ?? "";
  const key = streamKey(account, name);
  const health = view.streamsByKey.get(key) ?? null;
  const known = view.memory.get(key);
  const overwritten = counted.find((one) => health?.seen && beganAgain(health.seen, one));
  const backup = overwritten ?? counted[0];
  if (backup === undefined) return [];
  const taken = `the backup from ${timeText(backup.takenAt)} ends at sequence ${backup.lastSeq}`;
  const found = { account, name, key, health, backup };
  if (health === null) {
    const complete = view.request.clusterState.later.accounts.some(
      (one) => one.name === account && isKnown(one.inventory),
    );
    // A stream that the ledger knows is reported as vanished.
    const recent = backup.role === "single" || Date.parse(backup.takenAt) >= newest - sameRunMs;
    if (!complete || !recent || known !== undefined) return [];
    return [{ ...found, same: false, text: `${key} does not exist, but ${taken}` }];
  }
  const { leader, seen, state } = health;
  if (leader === null || seen === null || state === null || backup.messages === 0) return [];
  const isEarlier = backup.role === "superseded";
  const same = !isEarlier && isBackupOf(backup, creationTimes(seen), state);
  if (overwritten && state.lastSeq >= backup.lastSeq && reusesSequences(state, backup.trace)) {
    return [{ ...found, same, text: `${key} reused sequence numbers for new messages (${taken})` }];
  }
  // A replica that is still being copied, or that leads for a moment, may hold less than another one.
  const states = [state, ...knownOr(seen.replicas, []).map((replica) => replica.state)];
  if (states.some(({ lastSeq }) => lastSeq >= backup.lastSeq)) return [];
  const again = isEarlier ? " was recreated and" : "";
  return [{ ...found, same, text: `${key}${again} ends at sequence ${state.lastSeq}, but ${taken}` }];
}
