import { usualLossMs, withoutUnnamedDuplicates } from "../../repository/losses/unreachable-accounts.ts";
import { newestTime } from "../../time/newest-time.ts";
import type { RepositoryFacts } from "./facts.ts";

/** The facts, with targets for a repository that no agent works on. Pure. */
export function judgedFacts(facts: RepositoryFacts): RepositoryFacts {
  const { streams, newest } = facts;
  if (newest.targets || streams.length === 0) return facts;
  const accounts = [...new Set(withoutUnnamedDuplicates(streams).map(({ account }) => account))];
  const at = newestTime(streams.map(({ takenAt }) => takenAt));
  const content = {
    accounts: accounts.map((name) => ({ label: `account ${name}`, name })),
    streams: null,
    exclude: [],
    loseAtMostMs: usualLossMs,
    backWithinMs: null,
    exceptions: [],
    verifiedWithinMs: null,
    provenWithinMs: null,
    ...facts.fileTargets,
  };
  return { ...facts, newest: { ...newest, targets: { at, content } } };
}
