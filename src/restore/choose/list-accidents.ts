import { isRelightError, type RelightError } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { followedBeforeLosses, withFollowed } from "../../repository/log/latest-followed.ts";
import { type ConsumerAccident, consumerAccidents } from "../../repository/losses/consumer-accident.ts";
import { exactEntries, isDamage } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { changesSequences, type FoundAccident, isSameStart } from "./accident.ts";
import { checkQueue, shallowSearch, sinceBackup } from "./check-queue.ts";
import { withLoweredLimit, withPurges, withRemoval } from "./combine-accidents.ts";
import { currentLosses } from "./current-losses.ts";
import { type Followed, restartAccident } from "./earlier-accidents.ts";
import { formerPositions } from "./former-positions.ts";
import { removalAccidents } from "./removal-accidents.ts";
import type { Search } from "./search.ts";
import { withLoadFailures } from "./with-load-failures.ts";

export interface AccidentList {
  readonly streams: readonly FoundAccident[];
  readonly consumers: readonly ConsumerAccident[];
  /** The streams that do not respond, and so could not be checked. */
  readonly unchecked: readonly string[];
  /** The streams that could not be checked because their backups are damaged, or the server has corrupted them. */
  readonly damaged: readonly { readonly stream: string; readonly error: RelightError }[];
  /** How many queues without an accident lack messages that may have been finished or purged. */
  readonly unverifiedQueues: number;
}

/** The accidents of the selected streams and their consumers. */
export async function listAccidents(search: Search, isSelected: (stream: string) => boolean): Promise<AccidentList> {
  const { api } = search.session;
  const [account, entries, { streams: liveStreams, missing: unresponsive }] = await Promise.all([
    accountName(api),
    exactEntries(search.repository).then((exact) => withFollowed(search.repository, exact)),
    api.streams(),
  ]);
  const infos = new Map(liveStreams.map((info) => [info.config.name, info]));
  const lastBackups = [...entries.values()].filter(
    (entry) => entry.account === account && isSelected(entry.stream) && !unresponsive.includes(entry.stream),
  );
  const continuousBackups = await followedBeforeLosses(search.repository, lastBackups);
  const damages = new Map<string, RelightError>();
  const inspect = (entry: StreamEntry) =>
    inspectForListing(search, entry, infos.get(entry.stream), continuousBackups).catch((error: unknown) => {
      if (!isDamage(error) && !isRelightError(error, "MIRROR_CORRUPT")) throw error;
      damages.set(entry.stream, error);
      return [];
    });
  const findings = (await Array.fromAsync(readAhead(lastBackups, 8, inspect))).flat();
  const absent = lastBackups.filter(({ stream }) => !infos.has(stream) && !damages.has(stream));
  const accidents = await withLoadFailures(
    search,
    findings.flatMap(({ ofStream }) => ofStream),
    absent,
  );
  return {
    streams: accidents,
    consumers: findings.flatMap(({ ofConsumers }) => ofConsumers),
    unchecked: unresponsive.filter(isSelected),
    damaged: Array.from(damages, ([stream, error]) => ({ stream, error })),
    unverifiedQueues: findings.filter(({ isUnverified }) => isUnverified).length,
  };
}

async function inspectForListing(
  search: Search,
  lastBackup: StreamEntry,
  info: StreamInfo | undefined,
  continuousBackups: Followed,
) {
  const losses = await currentLosses(search, lastBackup, info, continuousBackups);
  const hasOtherPurge = losses.some(({ kind, isCountedPurge }) => kind === "purged" && !isCountedPurge);
  const mayHavePurge = info !== undefined && !hasOtherPurge;
  const queue = mayHavePurge ? await checkQueue(search, lastBackup, info, { ...shallowSearch, losses }) : undefined;
  // Backups have recorded the earlier purges. One that an earlier release has left out counts as unverified.
  const purges = sinceBackup(lastBackup, queue?.purges ?? []);
  const { unexplained, lowered } = await removalAccidents(search, lastBackup, info, { losses, isListed: true });
  const ofConsumers = await findConsumerAccidents(search, lastBackup, info, losses);
  const restart = await restartAccident(search, lastBackup);
  const restarts = restart && !losses.some((loss) => isSameStart(loss, restart)) ? [restart] : [];
  const ofStream = [...withRemoval(withLoweredLimit(withPurges(losses, purges), lowered), unexplained), ...restarts];
  const isUnverified = ofStream.length === 0 && Boolean(queue?.unproven ?? queue?.purges.length);
  return { ofStream, ofConsumers, isUnverified };
}

/** Empty if the stream is missing or its sequences were reset, because its undo repositions the consumers too. */
async function findConsumerAccidents(
  search: Search,
  lastBackup: StreamEntry,
  info: StreamInfo | undefined,
  losses: readonly FoundAccident[],
) {
  const keepsSequences = info !== undefined && !losses.some(changesSequences);
  const lostPositions = keepsSequences ? await formerPositions(search, lastBackup, info, keepsSequences) : [];
  return consumerAccidents(lastBackup, lostPositions);
}
