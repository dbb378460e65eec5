import type { Repository } from "../../repository/repository.ts";
import { findLatestTime } from "../../source/latest-time.ts";
import type { Times } from "../journal/run-place.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import { OriginFinder } from "../target/find-origins.ts";
import { type Chosen, dateOf, type RunRequest } from "./join-run.ts";
import { type SiteBackup, selectSite, timeBeforeLoss } from "./select-site.ts";
import { type SizedState, sizeStates } from "./shards/plan-parts.ts";
import { relatedGroups } from "./shards/split-streams.ts";
import type { SiteChoices } from "./site-run.ts";

/** What the restore of a site knows besides its streams. */
export interface SiteFacts {
  /** `lostAt` is set if "latest" stops before backups that found the site empty. */
  readonly times: Times;
  readonly isLatest: boolean;
  readonly backup: Omit<SiteBackup, "states">;
}

/** `given`: the times that are settled already. Throws what `selectSite` throws. */
export async function chooseSite(
  repository: Repository,
  { snapshot, streams, exclude, options }: RunRequest & { readonly options: { readonly choices: SiteChoices } },
  given: Times,
): Promise<Chosen<SiteFacts>> {
  const isMerge = options.choices.ifExists === "merge";
  const isLatest = snapshot === "latest" && given.at === undefined;
  let times = given;
  if (isLatest && given.latestAt === undefined) {
    const lostAt = await timeBeforeLoss(repository);
    const latestAt = await findLatestTime(repository, lostAt);
    times = { ...given, lostAt: lostAt?.toISOString(), latestAt: latestAt?.toISOString() };
  }
  const moment = { snapshot, at: dateOf(times.at), latestAt: dateOf(times.latestAt) };
  const { states, ...backup } = await selectSite(repository, {
    ...moment,
    streams,
    exclude,
    mapsAccounts: options.choices.accountMap !== undefined,
    withGone: isLatest && isMerge,
    withSafety: isMerge,
  });
  return { states, facts: { times, isLatest, backup } };
}

/**
 * Finds the sizes of the streams, and their links between accounts. Of those that are not meant, the facts keep only
 * the linked ones. Throws the store's errors.
 */
export async function shareSite(
  repository: Repository,
  { states, facts }: Chosen<SiteFacts>,
): Promise<{ readonly streams: readonly SizedState[]; readonly facts: SiteFacts }> {
  const { backup } = facts;
  const all = [...states, ...(backup.others ?? [])];
  const finder = new OriginFinder(
    backup.record?.accounts ?? backup.accounts,
    all.map(({ entry }) => entry),
  );
  const sized = await sizeStates(repository, all, (entry, config) =>
    configuredOrigins(config).flatMap((one) => finder.find(entry, one)),
  );
  const meant = new Set(states);
  const related = relatedGroups(sized).filter((group) => group.some(({ state }) => meant.has(state)));
  const others = related.flat().flatMap(({ state }) => (meant.has(state) ? [] : state));
  return { streams: sized.slice(0, states.length), facts: { ...facts, backup: { ...backup, others } } };
}
