import { isAlarming, lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { restoresSince } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { isSeenByAgent, type RaisedAlarm } from "./alarm.ts";
import { isOverdue } from "./alarm-life.ts";
import { copyReport, type RepositoryFacts } from "./facts.ts";
import { missesBackWithin, type RepositoryOverview, type StreamOverview } from "./overview.ts";
import { siteFaults } from "./site-alarms.ts";
import { systemAccountFault } from "./site-facts.ts";
import { outsideTargets } from "./uncovered-streams.ts";

/** A stream that is still meant to be protected. */
interface Subject {
  readonly account: string;
  readonly stream: string;
  /** Undefined before its first backup, or while the agent does not know the name of its account. */
  readonly row: StreamOverview | undefined;
  readonly entry: StreamEntry | undefined;
  readonly hasLoss: boolean;
  readonly isRestored: boolean;
}

/**
 * Returns whether the repository shows that the cause of an alarm is gone, given that no rule reports it. Evidence is a
 * backup, a restore, a finished job, or a decision: a release, an exclusion, or a retired site. A kind that is not named
 * here ends as soon as its rule can see its streams. Pure.
 */
export function evidenceOf(facts: RepositoryFacts, overview: RepositoryOverview): (alarm: RaisedAlarm) => boolean {
  let subjectsOf: ReturnType<typeof subjectFinder> | undefined;
  return (alarm) => {
    if (alarm.kind === "site" || facts.standing?.retired) return true;
    if (isSeenByAgent(alarm) || facts.newest.targets === undefined) return false;
    subjectsOf ??= subjectFinder(facts, overview);
    const subjects = subjectsOf(alarm);
    if (isOverdue(alarm)) return hasCaughtUp(alarm, subjects, facts);
    const isBlind = subjects.some(({ entry }) => entry) && !subjects.some(({ row }) => row);
    return !isBlind && !isUnproven(alarm, subjects, facts);
  };
}

function hasCaughtUp(alarm: RaisedAlarm, subjects: readonly Subject[], facts: RepositoryFacts): boolean {
  const isInTime = ({ row }: Subject): boolean => row?.isPresent === true && row.lossMs <= row.target.loseAtMostMs;
  if (alarm.stream !== null)
    return subjects.every((one) => isInTime(one) && hasKnownOutcome(one, one.row?.safeUntil, facts));
  // If the system account cannot be asked, no other fault is recorded.
  const isStillFaulty = siteFaults(facts).some(
    ({ about }) => about === systemAccountFault || alarm.id === `no-access ${about}`,
  );
  if (alarm.kind === "no-access" && isStillFaulty) return false;
  const hasUnreachedAccount = facts.newest.targets?.content.accounts.some(({ name }) => name === null);
  if (subjects.length === 0) return alarm.account !== null || !hasUnreachedAccount;
  // Once backups have resumed, a stream that still fails has its own alarm. This one must be free for the next outage.
  const hasResumed = subjects.some((one) => isInTime(one) && (one.row?.safeUntil ?? "") > alarm.since);
  return hasResumed || subjects.every(isInTime);
}

/** Whether the rule of another kind is silent although nothing has disproved its finding. */
function isUnproven({ id, kind, stream }: RaisedAlarm, subjects: readonly Subject[], facts: RepositoryFacts): boolean {
  const { newest } = facts;
  const { verifiedWithinMs, retainedWithinMs, copies = [] } = newest.targets?.content ?? {};
  switch (kind) {
    case "consumer":
      return subjects.some((one) => one.hasLoss || !hasKnownOutcome(one, one.entry?.takenAt, facts));
    case "failed-drill":
      return stream !== null && subjects.some(({ row }) => row?.hasFailedDrill);
    case "slow-restore":
      return subjects.some(({ row }) => row && missesBackWithin(row));
    // A job that has never run is overdue from the time of the targets, which each change of the configuration resets.
    case "no-verification":
      return Boolean(verifiedWithinMs) && !newest.verification;
    case "no-retention":
      return Boolean(retainedWithinMs) && !newest.retention;
    case "no-copy":
      return copies.some((copy) => id === `no-copy ${copy.name}` && copyReport(newest, copy).doneAt === null);
    default:
      return false;
  }
}

/** Rules read only the last few runs. A finding that has dropped out of those, as in an outage, was not disproved. */
const hasKnownOutcome = ({ isRestored }: Subject, backupAt = "", { runsSince = "" }: RepositoryFacts): boolean =>
  isRestored || backupAt >= runsSince;

/** Leaves out the streams that were excluded, and those that are gone without an open loss. */
function subjectFinder(facts: RepositoryFacts, overview: RepositoryOverview): (alarm: RaisedAlarm) => Subject[] {
  const { streams, restores, newest } = facts;
  const statusOf = lossStatusFinder(restores);
  const restoresAfter = restoresSince(restores.filter(({ isElsewhere }) => !isElsewhere));
  const rows = new Map(overview.streams.map((row) => [keyOf(row), row]));
  const entries = new Map(streams.map((entry) => [keyOf(entry), entry]));
  const unsaved = newest["new-streams"]?.content.streams.filter((one) => !one.isDeleted && !entries.has(keyOf(one)));
  const named = [...streams, ...(unsaved ?? [])];
  const dropped = new Set(newest.targets?.content.dropped);
  const excluded = new Set(outsideTargets(named, newest.targets?.content).map(keyOf)).difference(dropped);
  const subjects = named.flatMap(({ account, stream }): Subject | [] => {
    const key = keyOf({ account, stream });
    const [row, entry] = [rows.get(key), entries.get(key)];
    const status = entry && statusOf(entry);
    const hasLoss = status?.losses.some(isAlarming) === true;
    if ((!row && excluded.has(key)) || (status?.isPresent === false && !hasLoss)) return [];
    return { account, stream, row, entry, hasLoss, isRestored: entry !== undefined && restoresAfter(entry).length > 0 };
  });
  const byKey = Map.groupBy(subjects, keyOf);
  return ({ account, stream, witnesses }) => {
    const keys = stream === null ? witnesses : [`${account}/${stream}`];
    if (keys?.length) return keys.flatMap((key) => byKey.get(key) ?? []);
    return account === null ? subjects : subjects.filter((one) => one.account === account);
  };
}
