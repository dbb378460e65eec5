import { coverage, type Targets } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { shortNameList } from "../../text/text.ts";
import type { Alarm } from "./alarm.ts";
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
