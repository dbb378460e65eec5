import { presentStreams } from "../../repository/losses/loss-status.ts";
import { coverage, streamMatcher, type Targets, targetFinder } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { shortNameList, timeText } from "../../text/text.ts";
import { type Alarm, causedBy, overdueSince } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";

export type NamedStream = Readonly<Record<"account" | "stream", string>>;

/** Those of the streams that the agent with these targets does not back up. Pure. */
export function outsideTargets(streams: readonly NamedStream[], targets: Targets | undefined): readonly NamedStream[] {
  if (targets === undefined) return [];
  const names = new Set(targets.accounts.map(({ name }) => name));
  // An account that was never reached may be any of them.
  const hasAll = targets.allAccounts === true || names.has(null);
  const isCovered = coverage(targets);
  return streams.filter((one) => !((hasAll || names.has(one.account)) && isCovered(one)));
}

export const formatStreamNames = (streams: readonly NamedStream[]): string => shortNameList(streams.map(keyOf).sort());

export const oneFileHint =
  "Use the same configuration file for all agents of a site, or a separate repository for each agent.";

/** The alarm for the streams of an `uncovered` report. `now`: by the store's clock. Pure. */
export function uncoveredAlarms({ newest: { uncovered, targets } }: RepositoryFacts, now: number): readonly Alarm[] {
  if (uncovered === undefined || ageOf(uncovered.at, now) > uncovered.content.validMs) return [];
  const streams = outsideTargets(uncovered.content.streams, targets?.content);
  if (streams.length === 0) return [];
  return [
    {
      id: "uncovered",
      kind: "no-backup",
      account: null,
      stream: null,
      until: null,
      text: `no agent is backing up ${formatStreamNames(streams)}: the configuration on ${uncovered.content.host} differs from that of another agent for this site`,
      hint: oneFileHint,
    },
  ];
}

/**
 * The `dropped` streams of the next targets. A standby may take over with an outdated file, so only `exclude` counts
 * as a decision to stop backing up a stream. Pure.
 */
export function droppedStreams({ streams, newest }: RepositoryFacts, next: Targets): readonly string[] | undefined {
  const previous = newest.targets?.content;
  if (previous === undefined) return undefined;
  const [wasCovered, wasDropped] = [coverage(previous), new Set(previous.dropped)];
  const [isCovered, isExcluded] = [coverage(next), streamMatcher(next.exclude)];
  const dropped = streams
    .filter((entry) => (wasCovered(entry) || wasDropped.has(keyOf(entry))) && !isCovered(entry) && !isExcluded(entry))
    .map(keyOf);
  return dropped.length > 0 ? dropped.sort() : undefined;
}

const notIncluded = {
  text: "the agent's `include` no longer matches the stream",
  hint: "Add the stream to `include` in the configuration file of every agent. To stop backing it up, add it to `exclude`.",
};

/** The alarms for dropped streams that have exceeded their RPO. `now`: by the store's clock. Pure. */
export function droppedAlarms(facts: RepositoryFacts, now: number): readonly Alarm[] {
  const targets = facts.newest.targets?.content;
  if (!targets?.dropped) return [];
  const [dropped, targetOf] = [new Set(targets.dropped), targetFinder(targets)];
  return presentStreams(facts)
    .filter((entry) => dropped.has(keyOf(entry)) && ageOf(entry.takenAt, now) > targetOf(entry).loseAtMostMs)
    .map((entry) => ({
      id: `stream-not-backed-up ${keyOf(entry)}`,
      kind: "stream-not-backed-up",
      account: entry.account,
      stream: entry.stream,
      since: overdueSince(entry.takenAt, targetOf(entry).loseAtMostMs),
      until: null,
      ...causedBy(`${keyOf(entry)} has not been backed up since ${timeText(entry.takenAt)}`, notIncluded),
    }));
}
