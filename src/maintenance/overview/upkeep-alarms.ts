import { shellCommand } from "../../hints/shell-command.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { expiryAdvice } from "../../repository/store/bucket-rules.ts";
import { countText, shortNameList, timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { type Alarm, causedBy, overdue, overdueSince } from "./alarm.ts";
import { unfinishedDrills, unfinishedFailure } from "./drill-attempts.ts";
import { copyReport, type RepositoryFacts } from "./facts.ts";
import { findingAlarms } from "./finding-alarms.ts";
import type { RepositoryOverview, StreamOverview } from "./overview.ts";

/** Alarms about verification, retention, copies and drills. Pure. */
export function upkeepAlarms(facts: RepositoryFacts, overview: RepositoryOverview): readonly Alarm[] {
  const now = Date.parse(overview.at);
  return [
    ...verificationAlarms(facts, now),
    ...retentionAlarms(facts, now),
    ...expiryAlarms(facts),
    ...lockAlarms(facts),
    ...copyAlarms(facts, now),
    ...drillAlarms(facts, overview, now),
  ];
}

const general = { account: null, stream: null, until: null } as const;

function verificationAlarms({ newest, failures, streams }: RepositoryFacts, now: number): readonly Alarm[] {
  const { targets, verification } = newest;
  const alarms: Alarm[] = [...(verification ? findingAlarms(verification, streams) : [])];
  const last = verification?.at ?? targets?.at ?? "";
  if (ageOf(last, now) > (targets?.content.verifiedWithinMs ?? Number.POSITIVE_INFINITY)) {
    alarms.push({
      id: "no-verification",
      kind: "no-verification",
      ...general,
      since: overdueSince(last, targets?.content.verifiedWithinMs),
      ...overdue(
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
  const text = `the repository keeps growing: old backups have not been deleted since ${timeText(last)}`;
  const words = overdue(text, failures?.repository ?? failures?.retention, failures);
  const since = overdueSince(last, targets?.content.retainedWithinMs);
  return [{ id: "no-retention", kind: "no-retention", since, ...general, ...words }];
}

function expiryAlarms({ newest, lifecycle }: RepositoryFacts): readonly Alarm[] {
  const places = [
    ["the repository", lifecycle, "Then end this alarm with: relight verify"] as const,
    ...(newest.targets?.content.copies ?? []).map(
      (copy) =>
        [`the copy ${copy.name}`, copyReport(newest, copy).lifecycle, "The next copy then ends this alarm."] as const,
    ),
  ];
  return places.flatMap(([place, rules, next]): readonly Alarm[] => {
    const { text } = rules?.expiry ?? {};
    if (text === undefined) return [];
    const words = causedBy(`the bucket of ${place} will delete all its backups`, {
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
    const text = `the locks of ${place} are not renewed, so its backups can be deleted when they end`;
    return failure ? [{ id: `no-locks ${place}`, kind: "no-locks", ...general, ...causedBy(text, failure) }] : [];
  });
}

function copyAlarms({ newest, failures }: RepositoryFacts, now: number): readonly Alarm[] {
  const { targets } = newest;
  return (targets?.content.copies ?? []).flatMap((copy) => {
    const { name, withinMs } = copy;
    const { doneAt, failure, damaged } = copyReport(newest, copy);
    const alarms: Alarm[] = [];
    if (failure || ageOf(doneAt ?? targets?.at ?? "", now) > (withinMs ?? Number.POSITIVE_INFINITY)) {
      const since = doneAt === null ? `was ever copied to ${name}` : `was copied to ${name} since ${timeText(doneAt)}`;
      alarms.push({
        id: `no-copy ${name}`,
        kind: "no-copy",
        ...general,
        since: overdueSince(doneAt ?? targets?.at, withinMs),
        ...overdue(`nothing ${since}`, failure ?? failures?.repository, failures),
      });
    }
    if (damaged.length > 0) {
      alarms.push({
        id: `damaged copy ${name}`,
        kind: "damaged",
        ...general,
        text: `${countText(damaged.length, "snapshot")} cannot be copied to ${name}, as something in the repository is damaged`,
        hint: "See what is affected with: relight verify --read-data",
      });
    }
    return alarms;
  });
}

function drillAlarms(facts: RepositoryFacts, { streams }: RepositoryOverview, now: number): readonly Alarm[] {
  const { newest, drills, failures } = facts;
  const { targets } = newest;
  const present = streams.filter(({ vanishedAt }) => vanishedAt === null);
  const failed = present.filter(({ hasFailedDrill }) => hasFailedDrill);
  const alarms = failed.map(
    ({ account, stream }): Alarm => ({
      id: `failed-drill ${account}/${stream}`,
      kind: "failed-drill",
      account,
      stream,
      until: null,
      since: drills.get(keyOf({ account, stream }))?.lastAt,
      ...causedBy(`the last drill of ${account}/${stream} did not bring everything back`, {
        text: drills.get(keyOf({ account, stream }))?.difference ?? "the restored stream differs from its backup",
        hint: `A drill that passes ends this alarm. See what differs with: ${shellCommand`relight drill restore latest ${account}/${stream}`}`,
      }),
    }),
  );
  const ofSite = newest["drill-site"];
  if (ofSite?.content.failure !== undefined) {
    const hint = "Fix that, and repeat the drill: relight drill restore latest --all-accounts";
    alarms.push({
      id: "failed-drill site",
      kind: "failed-drill",
      since: ofSite.at,
      ...general,
      ...causedBy("the last drill of the whole site did not bring everything back", {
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
      ...overdue(`no drill has restored ${names} for more than ${spanText(withinMs)}`, failure, failures),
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
      ...causedBy("the drill of setup has failed", { ...failure, hint }),
    });
  }
  return alarms;
}
