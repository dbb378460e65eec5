import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { lossStatusFinder, presentStreams } from "../../repository/losses/loss-status.ts";
import { coverage, streamMatcher } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { wildcardMatcher } from "../../text/wildcard.ts";
import type { NewStream } from "./deleted-new-streams.ts";
import type { RepositoryFacts } from "./facts.ts";

/** Covered streams that the agent has seen on a server, and that have no backup yet. Pure. */
export function streamsWithoutBackup({ streams, restores, newest }: RepositoryFacts): readonly NewStream[] {
  const targets = newest.targets?.content;
  const seen = newest["new-streams"]?.content.streams ?? [];
  if (targets === undefined || seen.length === 0) return [];
  const isCovered = coverage(targets);
  const accounts = new Set(targets.accounts.map(({ name }) => name));
  const statusOf = lossStatusFinder(restores);
  const statuses = new Map(streams.map((entry) => [keyOf(entry), statusOf(entry)]));
  return seen.filter((one) => {
    const { isPresent, missingSince } = statuses.get(keyOf(one)) ?? {};
    // The backup of an earlier stream with the same name does not count.
    const hasBackup = isPresent || (missingSince ?? "") > one.since;
    return !hasBackup && !one.isDeleted && accounts.has(one.account) && isCovered(one);
  });
}

const bareName = (name: string): string => name.slice(name.lastIndexOf("/") + 1);

/** The names and patterns in `include` that match no backup and no stream that the agent has seen, as after a typo. Pure. */
export function unmatchedIncludes(facts: RepositoryFacts): readonly string[] {
  const { streams, newest, fileTargets, unexpected, site } = facts;
  const targets = newest.targets?.content;
  if (targets === undefined || streams.length === 0) return [];
  const failed = new Set(unexpected.flatMap(({ code, stream }) => (code === "failed" ? bareName(stream) : [])));
  // A manual backup follows the file, which may be newer than the targets that an agent has stored.
  const included = [
    ...(targets.streams ?? []),
    ...(fileTargets?.streams ?? []).filter((name) => failed.has(bareName(name))),
  ];
  if (included.length === 0) return [];
  const known = [...streams, ...(newest["new-streams"]?.content.streams ?? [])];
  const namesOf = (identity: string): readonly string[] =>
    [identity, site?.names.nameOf(identity) ?? identity].map((name) => splitIdentity(name).account);
  const byAccount = [...Map.groupBy(known, ({ account }) => account)];
  const isKnown = (pattern: string): boolean => {
    // The agent stores one pattern for each domain of an account, and not every domain has streams.
    const account = pattern.includes("/") ? splitIdentity(pattern.slice(0, pattern.lastIndexOf("/"))).account : "*";
    const [isAccount, isStream] = [wildcardMatcher(account), wildcardMatcher(bareName(pattern))];
    return byAccount.some(([key, own]) => namesOf(key).some(isAccount) && own.some(({ stream }) => isStream(stream)));
  };
  const excluded = targets.exclude.map(bareName).filter((name) => name !== "*");
  // Streams that are deleted on purpose may all be gone for a while.
  const mayBeAbsent = streamMatcher([...excluded, ...(targets.expectDeletions ?? []).map(bareName)]);
  const unmatched = included.filter((name) => !isKnown(name) && !mayBeAbsent({ account: "", stream: bareName(name) }));
  const label = (name: string): string =>
    isKnown(bareName(name)) ? (site?.names.inText(name) ?? name) : bareName(name);
  return [...new Set(unmatched.map(label))];
}

/**
 * The next list of new streams, or undefined if the stored list is still good. `listed` has the covered streams of each
 * account that answered. Pure.
 */
export function nextNewStreams(
  { streams, restores, drills, newest }: RepositoryFacts,
  listed: ReadonlyMap<string, readonly string[]>,
  now: string,
): readonly NewStream[] | undefined {
  const before = newest["new-streams"]?.content.streams ?? [];
  const remaining = before.filter(({ isDeleted }) => !isDeleted);
  const known = new Map(remaining.map((one) => [keyOf(one), one]));
  const stored = new Set(presentStreams({ streams, restores }).map(keyOf));
  const needsDrill = newest.targets?.content.provenWithinMs !== null;
  const present = [
    ...remaining.filter(({ account }) => !listed.has(account)),
    ...[...listed].flatMap(([account, names]) =>
      names.map((stream) => known.get(keyOf({ account, stream })) ?? { account, stream, since: now }),
    ),
  ];
  const next = present.filter((one) => !stored.has(keyOf(one)) || (needsDrill && !drills.has(keyOf(one))));
  const isAnyAdded = next.some((one) => !known.has(keyOf(one)));
  const isAnyDeleted = present.filter((one) => known.has(keyOf(one))).length < before.length;
  const isFinished = next.length === 0 && before.length > 0;
  // A stream that no longer waits does no harm in the list, so it is not worth a report of its own.
  return isAnyAdded || isAnyDeleted || isFinished ? next : undefined;
}
