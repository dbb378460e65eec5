import { shellCommand } from "../../hints/shell-command.ts";
import { type Targets, targetFinder } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isLoss } from "../../repository/snapshots/snapshot.ts";
import { ageOf, isInFuture } from "../../repository/snapshots/times.ts";
import { timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { newestTime } from "../../time/newest-time.ts";
import { type Alarm, causedBy, describeOverdueWork, type Failure, overdueSince } from "./alarm.ts";
import type { NewStream } from "./deleted-new-streams.ts";
import type { RepositoryFacts } from "./facts.ts";
import { streamsWithoutBackup } from "./new-streams.ts";
import { atRiskSince, type StreamOverview } from "./overview.ts";
import type { CauseOf } from "./stalled-streams.ts";

interface AccountState {
  readonly label: string;
  readonly name: string | null;
  readonly streams: readonly StreamOverview[];
  /** Why the last backup of the whole account failed. */
  readonly reason: RepositoryFacts["unexpected"][number] | undefined;
  readonly facts: RepositoryFacts;
  readonly now: number;
  readonly causeOf: CauseOf;
}

const pastLimit = (ms: number): string => `which exceeds the RPO of ${spanText(ms)}`;
const streamHint = "Check the stream's health with: relight cluster status";
const unfinished = {
  text: "the initial backup has not finished",
  hint: "The initial backup of a large stream can take a while. Check the agent's logs for errors.",
};

const nothingCovered: Failure = {
  text: "no stream in the account matches the agent's configuration",
  hint: "If the account needs no backups, remove it from the configuration file. Otherwise run: relight agent --check",
};

function lastFailure(
  { unexpected }: RepositoryFacts,
  { account, stream }: StreamOverview,
  since: string,
): Failure | undefined {
  const failed = unexpected.findLast(
    (one) => one.account === account && [stream, "*"].includes(one.stream) && one.at >= since && !isLoss(one),
  );
  return failed && { text: failed.text, hint: failed.hint ?? streamHint };
}

/** The alarms for the RPO and the RTO of one account and its streams. Pure. */
export function accountAlarms({ label, name, streams, reason, facts, now, causeOf }: AccountState): readonly Alarm[] {
  const { targets } = facts.newest;
  // Before the first backup, the time counts from when the targets were stored. Each new account stores them again.
  const seen = facts.newest["new-streams"]?.content.streams.filter(({ account }) => account === name) ?? [];
  const [began = ""] = [
    targets?.at ?? "",
    ...(targets?.content.allAccounts ? seen.map(({ since }) => since) : []),
  ].sort();
  const last = newestTime(streams.map(({ safeUntil }) => safeUntil));
  // If all streams were gone, the account had nothing to lose until the first one was restored.
  const [firstRisk = began] = streams.map((one) => atRiskSince(one, now)).sort();
  const riskSince = newestTime([last, firstRisk]);
  const lossMs = now - Date.parse(riskSince);
  const strictest = Math.min(
    ...streams.map(({ target }) => target.loseAtMostMs),
    ...(last === "" ? [targets?.content.loseAtMostMs ?? 0] : []),
  );
  const { failures } = facts;
  const repositoryFailure = failures?.repository ?? failures?.backup;
  const alarms: Alarm[] = [];
  const who = name ? `account ${name}` : label;
  if (last !== "" && isInFuture(last, now)) {
    return [
      {
        id: `no-backup ${label}`,
        kind: "no-backup",
        account: name,
        stream: null,
        until: null,
        text: `the last backup of ${who} has a timestamp in the future (${timeText(last)}), so its age is unknown`,
        hint: "Fix the clock skew, and the next backup will correct the timestamp. Compare the clocks with: relight check",
      },
    ];
  }
  // The streams of one run become late a moment apart, and share one alarm.
  const isOfLastRun = ({ lossMs: own }: StreamOverview): boolean => own - lossMs <= strictest / 10;
  const isLate = lossMs > strictest || streams.some((one) => one.lossMs > one.target.loseAtMostMs && isOfLastRun(one));
  if (isLate) {
    const since = last === "" ? "has no backups" : `has not been backed up since ${timeText(last)}`;
    const hint = "Check the server and the credentials with: relight agent --check";
    const failed = reason && (last === "" || reason.at > riskSince) ? { text: reason.text, hint } : undefined;
    const failure = repositoryFailure ?? failed ?? streams.map(causeOf).find(Boolean);
    // An account has a name once the agent has reached it.
    const isEmpty =
      name !== null && last === "" && !streamsWithoutBackup(facts).some(({ account }) => account === name);
    alarms.push({
      id: `no-backup ${label}`,
      kind: "no-backup",
      account: name,
      stream: null,
      until: null,
      since: overdueSince(riskSince, strictest),
      ...(isEmpty
        ? causedBy(`${who} ${since}`, failure ?? nothingCovered)
        : describeOverdueWork(`${who} ${since}, ${pastLimit(strictest)}`, failure, failures)),
    });
  }
  for (const row of streams) {
    const { account, stream, target, lossMs: own, safeUntil, restoreMs } = row;
    const about = { account, stream, until: null };
    // Where the whole account is late, one alarm says so.
    if (own > target.loseAtMostMs && (!isLate || own - lossMs > target.loseAtMostMs)) {
      const since = atRiskSince(row, now);
      alarms.push({
        id: `stream-not-backed-up ${account}/${stream}`,
        kind: "stream-not-backed-up",
        ...about,
        since: overdueSince(since, target.loseAtMostMs),
        ...describeOverdueWork(
          `${account}/${stream} has not been backed up since ${timeText(safeUntil)}, ${pastLimit(target.loseAtMostMs)}`,
          lastFailure(facts, row, since) ?? repositoryFailure ?? causeOf(about),
          failures,
        ),
      });
    }
    if (restoreMs !== null && target.backWithinMs !== null && restoreMs > target.backWithinMs) {
      const basis = row.isPartlyDrilled ? "a partial drill" : "the last drill";
      const measure = row.isPartlyDrilled ? " For an exact measurement, increase `drill.space`." : "";
      const tail =
        row.tailMs === undefined
          ? ""
          : `. Restoring only the newest messages would take about ${spanText(row.tailMs, { roundUp: true })}`;
      const command = shellCommand`relight restore latest ${keyOf(row)} --tail`;
      const tailFirst =
        tail && ` For a faster recovery, \`${command}\` restores only the messages that consumers still need.`;
      alarms.push({
        id: `slow-restore ${account}/${stream}`,
        kind: "slow-restore",
        ...about,
        text: `restoring ${account}/${stream} would take about ${spanText(restoreMs)} (based on ${basis}), which exceeds the RTO of ${spanText(target.backWithinMs)}${tail}`,
        hint: `Limit the stream's size, split the stream, or increase \`rto\`.${measure}${tailFirst}`,
      });
    }
  }
  return alarms;
}

/** Streams that have waited too long for their first backup, whether it failed, still runs or never began. */
export function neverBackedUp(
  facts: RepositoryFacts,
  targets: Targets,
  now: number,
  causeOf: CauseOf,
): readonly Alarm[] {
  const targetOf = targetFinder(targets);
  const failures = new Map(facts.unexpected.filter(({ code }) => code === "failed").map((one) => [keyOf(one), one]));
  // With all accounts, nobody has chosen the stream or tried its user, so a failure is told at once.
  const isRefused = (one: NewStream): boolean =>
    targets.allAccounts === true && (failures.get(keyOf(one))?.at ?? "") >= one.since;
  return streamsWithoutBackup(facts)
    .filter((one) => ageOf(one.since, now) > targetOf(one).loseAtMostMs || isRefused(one))
    .map(({ account, stream, since }) => {
      const key = keyOf({ account, stream });
      const failure = failures.get(key) ?? failures.get(keyOf({ account, stream: "*" }));
      return {
        id: `stream-not-backed-up ${key}`,
        kind: "stream-not-backed-up",
        account,
        stream,
        until: null,
        since: overdueSince(since, targetOf({ account, stream }).loseAtMostMs),
        ...causedBy(
          `${key} has never been backed up`,
          (failure && { text: failure.text, hint: failure.hint ?? streamHint }) ??
            facts.failures?.["first-backup"] ??
            causeOf({ account, stream }) ??
            unfinished,
        ),
      };
    });
}
