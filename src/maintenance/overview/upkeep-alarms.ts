import { shellCommand } from "../../hints/shell-command.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { expiryAdvice } from "../../repository/store/bucket-rules.ts";
import { countText, shortNameList, timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { type Alarm, causedBy, describeOverdueWork, overdueSince } from "./alarm.ts";
import { unfinishedDrills, unfinishedFailure } from "./drill-attempts.ts";
import { copyReport, type RepositoryFacts } from "./facts.ts";
import { findingAlarms } from "./finding-alarms.ts";
import type { RepositoryOverview, StreamOverview } from "./overview.ts";

/** Alarms about verification, retention, copies and drills. Pure. */
export function upkeepAlarms(facts: RepositoryFacts, overview: RepositoryOverview): readonly Alarm[] {
  const now = Date.parse(overview.at);
  return [
    ...findingAlarms(facts),
    ...verificationAlarms(facts, now),
    ...retentionAlarms(facts, now),
    ...expiryAlarms(facts),
    ...lockAlarms(facts),
    ...copyAlarms(facts, now),
    ...drillAlarms(facts, overview, now),
  ];
}

const general = { account: null, stream: null, until: null } as const;

function verificationAlarms({ newest, failures }: RepositoryFacts, now: number): readonly Alarm[] {
  const { targets, verification } = newest;
  const alarms: Alarm[] = [];
  const last = verification?.at ?? targets?.at ?? "";
  if (ageOf(last, now) > (targets?.content.verifiedWithinMs ?? Number.POSITIVE_INFINITY)) {
    alarms.push({
      id: "no-verification",
      kind: "no-verification",
      ...general,
      since: overdueSince(last, targets?.content.verifiedWithinMs),
      ...describeOverdueWork(
        `the repository has not been verified since ${timeText(last)}`,
        failures?.repository ?? failures?.verification,
        failures,
      ),
    });
  }
  return alarms;
}

function retentionAlarms({ newest: { targets, retention }, failures }: RepositoryFacts, now: number): readonly Alarm[] {
  const last = retention?.at ?? targets?.at ?? "";
  if (ageOf(last, now) <= (targets?.content.retainedWithinMs ?? Number.POSITIVE_INFINITY)) return [];
  const text = `retention has not been applied since ${timeText(last)}, so the repository keeps growing`;
  const words = describeOverdueWork(text, failures?.repository ?? failures?.retention, failures);
  const since = overdueSince(last, targets?.content.retainedWithinMs);
  return [{ id: "no-retention", kind: "no-retention", since, ...general, ...words }];
}

function expiryAlarms({ newest, lifecycle }: RepositoryFacts): readonly Alarm[] {
  const places = [
    ["the repository", lifecycle, "Then clear the alarm with: relight verify"] as const,
    ...(newest.targets?.content.copies ?? []).map(
      (copy) =>
        [`the copy ${copy.name}`, copyReport(newest, copy).lifecycle, "The alarm clears after the next copy."] as const,
    ),
  ];
  return places.flatMap(([place, rules, next]): readonly Alarm[] => {
    const { text } = rules?.expiry ?? {};
    if (text === undefined) return [];
    const words = causedBy(`a bucket lifecycle rule will delete all backups in ${place}`, {
      text,
      hint: `${expiryAdvice} ${next}`,
    });
    return [{ id: `expiring ${place}`, kind: "expiring", ...general, ...words }];
  });
}

function lockAlarms({ newest }: RepositoryFacts): readonly Alarm[] {
  const failures = [
    ["the repository", newest.retention?.content.lockFailure] as const,
    ...(newest.targets?.content.copies ?? []).map(
      (copy) => [`the copy ${copy.name}`, copyReport(newest, copy).lockFailure] as const,
    ),
  ];
  return failures.flatMap(([place, failure]): readonly Alarm[] => {
    const text = `backups in ${place} will lose deletion protection when their object locks expire`;
    return failure ? [{ id: `no-locks ${place}`, kind: "no-locks", ...general, ...causedBy(text, failure) }] : [];
  });
}

function copyAlarms({ newest, failures, withoutAgent }: RepositoryFacts, now: number): readonly Alarm[] {
  const { targets, verification } = newest;
  // Accepted damage keeps its own alarm until a backup has tried to store the data again.
  const accepted = new Set(verification?.content.accepted?.flatMap(({ snapshots }) => snapshots));
  return (targets?.content.copies ?? []).flatMap((copy) => {
    const { name, withinMs } = copy;
    const { doneAt, failure, damaged: notCopied } = copyReport(newest, copy);
    const damaged = notCopied.filter((id) => !accepted.has(id));
    const alarms: Alarm[] = [];
    if (failure || ageOf(doneAt ?? targets?.at ?? "", now) > (withinMs ?? Number.POSITIVE_INFINITY)) {
      const state = doneAt === null ? "has never been updated" : `has not been updated since ${timeText(doneAt)}`;
      alarms.push({
        id: `no-copy ${name}`,
        kind: "no-copy",
        ...general,
        since: overdueSince(doneAt ?? targets?.at, withinMs),
        ...describeOverdueWork(`off-site copy ${name} ${state}`, failure ?? failures?.repository, failures),
        ...(withoutAgent && {
          hint: `Check the job that updates it, or run: ${shellCommand`relight copy --to-copy ${name}`}`,
        }),
      });
    }
    if (damaged.length > 0) {
      alarms.push({
        id: `damaged copy ${name}`,
        kind: "damaged",
        ...general,
        text: `${countText(damaged.length, "snapshot")} cannot be copied to ${name} because of damaged data in the repository`,
        hint: "To list the damaged data, run: relight verify --read-data",
      });
    }
    return alarms;
  });
}

function drillAlarms(facts: RepositoryFacts, { streams }: RepositoryOverview, now: number): readonly Alarm[] {
  const { newest, drills, failures } = facts;
  const { targets } = newest;
  const present = streams.filter(({ isPresent }) => isPresent);
  const failed = present.filter(({ hasFailedDrill }) => hasFailedDrill);
  const alarms = failed.map(
    ({ account, stream }): Alarm => ({
      id: `failed-drill ${account}/${stream}`,
      kind: "failed-drill",
      account,
      stream,
      until: null,
      since: drills.get(keyOf({ account, stream }))?.lastAt,
      ...causedBy(`the last restore drill of ${account}/${stream} failed`, {
        text: drills.get(keyOf({ account, stream }))?.difference ?? "the restored stream differs from its backup",
        hint: `The alarm clears after a successful drill. To see the differences, run: ${shellCommand`relight drill restore latest ${account}/${stream}`}`,
      }),
    }),
  );
  const ofSite = newest["drill-site"];
  if (ofSite?.content.failure !== undefined) {
    const hint = "Fix the error, then rerun the drill: relight drill restore latest --all-accounts";
    alarms.push({
      id: "failed-drill site",
      kind: "failed-drill",
      since: ofSite.at,
      ...general,
      ...causedBy("the last full-site restore drill failed", {
        text: ofSite.content.failure,
        hint,
      }),
    });
  }
  const withinMs = targets?.content.provenWithinMs ?? Number.POSITIVE_INFINITY;
  const added = newest["new-streams"]?.content.streams;
  const firstSeen = new Map(added?.map((one) => [keyOf(one), one.since]));
  // A stream that is missing from the list of new streams is newer than that list.
  const waitsSince = (one: StreamOverview): string =>
    one.provenAt ?? firstSeen.get(keyOf(one)) ?? (added ? one.safeUntil : targets?.at) ?? "";
  const unproven = present.filter((one) => !one.hasFailedDrill && ageOf(waitsSince(one), now) > withinMs);
  if (unproven.length > 0) {
    const names = shortNameList(unproven.map(keyOf));
    const attempts = unfinishedDrills(facts);
    const [attempt] = unproven.flatMap((one) => attempts.get(keyOf(one)) ?? []);
    const ofShard = facts.shards?.find(({ report }) => report?.failures.drill)?.report?.failures.drill;
    const failure = failures?.repository ?? failures?.drill ?? ofShard ?? (attempt && unfinishedFailure(attempt));
    alarms.push({
      id: "no-drill",
      kind: "no-drill",
      ...general,
      since: overdueSince(unproven.map(waitsSince).sort()[0], withinMs),
      ...describeOverdueWork(
        `no restore drill of ${names} has succeeded in the last ${spanText(withinMs)}`,
        failure,
        failures,
      ),
    });
    return alarms;
  }
  // An agent that is told to make no drills has the last word.
  const isWanted = facts.withoutAgent !== undefined || Number.isFinite(withinMs);
  const { at, failure } = [...unfinishedDrills(facts).values()].find((one) => one.failure) ?? {};
  if (failure && isWanted) {
    const hint = `${failure.hint} Then run: relight drill restore`;
    alarms.push({
      id: "no-drill",
      kind: "no-drill",
      ...general,
      since: at,
      ...causedBy("the restore drill during setup failed", { ...failure, hint }),
    });
  }
  return alarms;
}
