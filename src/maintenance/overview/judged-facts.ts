import { usualLossMs, withoutUnnamedDuplicates } from "../../repository/losses/unreachable-accounts.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { RepositoryFacts } from "./facts.ts";

/** The facts, with targets for a repository that no agent works on. Pure. */
export function judgedFacts(facts: RepositoryFacts): RepositoryFacts {
  const { streams, newest } = facts;
  if (newest.targets || streams.length === 0) return facts;
  const accounts = [...new Set(withoutUnnamedDuplicates(streams).map(({ account }) => account))];
  const at = newestTime(streams.map(({ takenAt }) => takenAt));
  const included = facts.fileTargets?.streams;
  const content = {
    accounts: accounts.map((name) => ({ label: `account ${name}`, name })),
    exclude: [],
    loseAtMostMs: usualLossMs,
    backWithinMs: null,
    exceptions: [],
    verifiedWithinMs: null,
    provenWithinMs: null,
    ...facts.fileTargets,
    streams: included ? withBucketStreams(included, streams) : null,
  };
  return { ...facts, newest: { ...newest, targets: { at, content } } };
}

/** Without an agent, `relight backup` reads `include`, and there a name may be that of a bucket in any account. */
function withBucketStreams(names: readonly string[], streams: RepositoryFacts["streams"]): string[] {
  const byAccount = [...Map.groupBy(streams, ({ account }) => account).values()];
  return names.flatMap((name) => {
    const buckets = byAccount.map((ofAccount) => streamMeant(name, ofAccount)).filter((stream) => stream !== name);
    const keepsName = buckets.length === 0 || streams.some((entry) => matchesStreamName(entry, name));
    return [...(keepsName ? [name] : []), ...new Set(buckets)];
  });
}
