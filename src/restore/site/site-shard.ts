import { type SiteSurvey, streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Repository } from "../../repository/repository.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { latestTime } from "../../source/latest-time.ts";
import { originsOf } from "../plan/copying-rules.ts";
import { revivedState, type SizedState, sizeStates } from "../shards/plan-parts.ts";
import type { RestoreShard } from "../shards/restore-shard.ts";
import type { OnServer } from "../shards/shard-progress.ts";
import { relatedGroups } from "../shards/split-streams.ts";
import { withLosses } from "../undo/find-accidents.ts";
import { OriginFinder } from "./find-origins.ts";
import type { SiteRequest } from "./find-site-backup.ts";
import { type SiteBackup, selectSite, timeBeforeLoss } from "./select-site.ts";
import type { RestoreSiteOptions, SiteStreamResult } from "./site-run.ts";

/** What the shards of a site's restore agree on besides the streams. Times are RFC 3339. */
export interface SiteFacts {
  readonly times: { readonly at?: string | undefined; readonly lostAt?: string | undefined };
  readonly isLatest: boolean;
  readonly backup: Omit<SiteBackup, "states">;
}

/** Chooses the backups for all shards, with the links between accounts. Throws what `selectSite` throws. */
export async function selectForShards(
  repository: Repository,
  { snapshot, streams, isMerge, at = timeIn(snapshot) }: Omit<SiteRequest, "words">,
): Promise<{ readonly streams: readonly SizedState[]; readonly facts: SiteFacts }> {
  const isLatest = snapshot === "latest" && at === undefined;
  const lostAt = isLatest ? await timeBeforeLoss(repository) : undefined;
  const latestAt = isLatest ? await latestTime(repository, lostAt) : undefined;
  const selection = { snapshot, at, latestAt, streams, withGone: isLatest && isMerge, withSafety: isMerge };
  const { states, others = [], ...backup } = await selectSite(repository, selection);
  const all = [...states, ...others];
  const finder = new OriginFinder(
    backup.record?.accounts ?? backup.accounts,
    all.map(({ entry }) => entry),
  );
  const sized = await sizeStates(repository, all, (entry, config) =>
    originsOf(config).flatMap((one) => finder.find(entry, one)),
  );
  const meant = new Set(states);
  const related = relatedGroups(sized).filter((group) => group.some(({ state }) => meant.has(state)));
  const unmeant = related.flat().flatMap(({ state }) => (meant.has(state) ? [] : state));
  const times = { at: at?.toISOString(), lostAt: lostAt?.toISOString() };
  return { streams: sized.slice(0, states.length), facts: { times, isLatest, backup: { ...backup, others: unmeant } } };
}

/** Returns a function that looks for a restored stream. An account that the site lacks has none. */
export function streamFinder(
  access: SiteAccess,
  signal: AbortSignal,
): (stream: OnServer) => Promise<StreamInfo | undefined> {
  let surveying: Promise<SiteSurvey> | undefined;
  return async ({ account = "", name }) => {
    surveying ??= access.survey(signal);
    const survey = await surveying;
    if (survey.gaps.length === 0 && !streamsOfSite(survey).get(account)?.includes(name)) return undefined;
    await using session = await access.open(account, { purpose: "restore", publishes: false, signal });
    return await session.api.findStream(name);
  };
}

export interface SiteShard extends Pick<RestoreSiteOptions, "backup" | "part" | "continues"> {
  /** Call it with each result. */
  readonly report: (result: SiteStreamResult) => void;
  /** Call it when `restoreSite` has returned. */
  readonly reportMerged: () => void;
}

/** What `restoreSite` needs to restore one shard's streams. Throws the repository's read errors. */
export async function siteShard(
  access: SiteAccess,
  repository: Repository,
  joined: RestoreShard<SiteFacts>,
  isMerge: boolean,
): Promise<SiteShard> {
  const {
    plan: { facts, since },
    part,
    origins,
  } = joined;
  const own = new Map(part.map((one) => [one.key, one]));
  const awaited = new Map(part.flatMap(({ awaits }) => awaits).map((one) => [one.key, one]));
  let states: readonly StreamState[] = part.map(({ state }) => state);
  if (isMerge && facts.isLatest)
    states = await withLosses(repository, { api: new JetStreamApi(access.system) }, states);
  // An origin continues after what the backups of its copies have seen, so it needs those of other shards too.
  const related = (await joined.related()).filter(({ key }) => !own.has(key)).map(({ state }) => state);
  const merged: (() => void)[] = [];
  return {
    backup: { ...facts.backup, states: [...states, ...related], others: facts.backup.others?.map(revivedState) },
    continues: joined.continues ? since : undefined,
    part: {
      has: (key) => own.has(key),
      before: async (key) => {
        const origin = awaited.get(key);
        if (origin) await origins.wait(origin);
      },
    },
    report: ({ key, account, stream: name, status, messages, error, detail }) => {
      if (status === "failed" && error?.code !== "STREAM_EXISTS") return;
      const created = detail?.status === "restored" ? detail.done.info.created : undefined;
      const isBack = status === "restored" || status === "back";
      const ready = isBack
        ? { key, lastSequence: Math.min(1, messages), onServer: { account, name, created } }
        : { key };
      // Copies in other accounts read the record of a merge, which is written later than its result.
      if (detail?.plan?.merge && own.get(key)?.isAwaited) merged.push(() => joined.ready(ready));
      else joined.ready(ready);
    },
    reportMerged: () => {
      for (const report of merged.splice(0)) report();
    },
  };
}
