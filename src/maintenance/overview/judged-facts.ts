import { usualLossMs, withoutUnnamedDuplicates } from "../../repository/losses/unreachable-accounts.ts";
import type { FileTargets, Targets } from "../../repository/reports/targets.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { newestTime } from "../../time/newest-time.ts";
import { copyReport, type RepositoryFacts } from "./facts.ts";

/** The facts, with targets for a repository that no agent works on. Pure. */
export function judgedFacts(facts: RepositoryFacts): RepositoryFacts {
  const { streams, newest } = facts;
  if (newest.targets || streams.length === 0) return facts;
  const at = newestTime(streams.map(({ takenAt }) => takenAt));
  const copies = (facts.fileTargets?.copies ?? [])
    // A host with read-only access leaves no report, so its copy would look overdue.
    .filter((copy) => copyReport(newest, copy).doneAt !== null)
    // The file's schedule is that of an agent.
    .map((copy) => ({ ...copy, withinMs: copy.withinMs && Math.max(copy.withinMs, usualLossMs) }));
  const content = targetsWithoutAgent(withoutUnnamedDuplicates(streams), { ...facts.fileTargets, copies });
  return { ...facts, newest: { ...newest, targets: { at, content } } };
}

type StreamNames = readonly Pick<StreamEntry, "account" | "stream">[];

/** The targets of the configuration file, or else those of a daily cron job. Pure. */
export function targetsWithoutAgent(streams: StreamNames, fileTargets: FileTargets | undefined): Targets {
  const accounts = [...new Set(streams.map(({ account }) => account))];
  const included = fileTargets?.streams;
  return {
    accounts: accounts.map((name) => ({ label: `account ${name}`, name })),
    exclude: [],
    loseAtMostMs: usualLossMs,
    backWithinMs: null,
    exceptions: [],
    verifiedWithinMs: null,
    provenWithinMs: null,
    ...fileTargets,
    streams: included ? withBucketStreams(included, streams) : null,
  };
}

/** Without an agent, `relight backup` reads `include`, and there a name may be that of a bucket in any account. */
function withBucketStreams(names: readonly string[], streams: StreamNames): string[] {
  const byAccount = [...Map.groupBy(streams, ({ account }) => account).values()];
  return names.flatMap((name) => {
    const buckets = byAccount.map((ofAccount) => streamMeant(name, ofAccount)).filter((stream) => stream !== name);
    const keepsName = buckets.length === 0 || streams.some((entry) => matchesStreamName(entry, name));
    return [...(keepsName ? [name] : []), ...new Set(buckets)];
  });
}
