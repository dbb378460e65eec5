import { coverage, type Targets } from "../../repository/reports/targets.ts";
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

export const namesOf = (streams: readonly NamedStream[]): string =>
  shortNameList(streams.map(({ account, stream }) => `${account}/${stream}`).sort());

export const oneFileHint =
  "Only one agent of a site works at a time. Give all of them the same file, or give each a repository of its own.";

/** The alarm for streams that only an agent that stands by would back up. Pure. `now`: by the store's clock. */
export function standbyAlarms({ newest: { standby, targets } }: RepositoryFacts, now: number): readonly Alarm[] {
  if (standby === undefined || ageOf(standby.at, now) > standby.content.validMs) return [];
  const streams = outsideTargets(standby.content.streams, targets?.content);
  if (streams.length === 0) return [];
  return [
    {
      id: "standby-differs",
      kind: "no-backup",
      account: null,
      stream: null,
      until: null,
      text: `no agent backs up ${namesOf(streams)}: the one on ${standby.content.host} would, but it stands by for an agent with another file`,
      hint: oneFileHint,
    },
  ];
}
