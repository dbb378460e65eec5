import { currentDate } from "../../system/context.ts";
import { timeText } from "../../text/text.ts";
import { dayMs } from "../../time/duration.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { type Shard, shardText } from "../snapshots/shard.ts";
import { newestCover } from "../snapshots/shard-cover.ts";
import { listBack } from "../snapshots/shard-runs.ts";
import type { Snapshot } from "../snapshots/snapshot.ts";

/** A shard that has made no backup in the newest round of its fellows. See SH-7 in docs/design/shards.md. */
export interface LateShard {
  readonly shard: Shard;
  /** Its last snapshot. Undefined: it has none since the number of shards was chosen. */
  readonly lastAt: Date | undefined;
  /** No snapshot of another number of shards has its streams either, so some may have no backup at all. */
  readonly lacksBackup: boolean;
  /** It is too late to be merely slower than the others. */
  readonly isOverdue: boolean;
}

type Snapshots = Pick<Catalogue, "snapshots" | "readSnapshot">;

/**
 * Finds the shards that did not run, as of `now`, by the snapshots up to `until`. The newest snapshot says how many there are. It reads no snapshot
 * while the shards run close together. Throws the store's errors.
 */
export async function lateShards(
  catalogue: Snapshots,
  now = currentDate(),
  until?: Date,
): Promise<readonly LateShard[]> {
  const upTo = (names: readonly SnapshotName[]) => names.filter(({ time }) => !(until && time > until));
  const short = await catalogue.snapshots({ newest: true });
  if (!short.some(({ shard }) => shard)) return [];
  const names = upTo(
    await listBack(catalogue, short, (some) => newestCover(ofLayout(upTo(some)), undefined, 2).isComplete),
  );
  const read = (name: SnapshotName): Promise<Snapshot | undefined> =>
    catalogue.readSnapshot(name).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return undefined;
    });
  const own = ofLayout(names);
  const newest = own.at(-1);
  if (newest?.shard === undefined) return [];
  // A safety snapshot, a release or an import lists no account, so it has not looked for the streams of any shard.
  const isBackup = async (name: SnapshotName): Promise<boolean> => (await read(name))?.blocked !== undefined;
  // A backup without shards ends them.
  for (const name of names.slice(names.indexOf(newest) + 1).reverse()) if (await isBackup(name)) return [];
  const findWhole = async (): Promise<boolean> => {
    for (const name of names.toReversed()) if (!name.shard && (await isBackup(name))) return true;
    return false;
  };
  let hasWhole: Promise<boolean> | undefined;
  const ofShards = names.filter(({ shard }) => shard);
  const hasBackup = async (shard: Shard): Promise<boolean> => {
    if (newestCover(ofShards, shard).isComplete) return true;
    hasWhole ??= findWhole();
    return await hasWhole;
  };
  const { count, index: newestIndex } = newest.shard;
  const runs = Map.groupBy(own, ({ shard }) => shard?.index);
  const gaps = [...runs.values()].flatMap((some) => (some.length > 1 ? between(some.at(-2), some.at(-1)) : []));
  const periodMs = gaps.sort((a, b) => a - b)[gaps.length >> 1] ?? 2 * dayMs;
  const previous = runs.get(newestIndex)?.at(-2);
  let newestRun: Promise<Snapshot | undefined> | undefined;
  const isInRound = async (last: SnapshotName, index: number): Promise<boolean> => {
    if (between(last, newest) <= 0.4 * periodMs) return true;
    newestRun ??= read(newest);
    if (last.time.getTime() >= Date.parse((await newestRun)?.started ?? "")) return true;
    // Shards that run one after another begin with the lowest.
    if (!previous || index > newestIndex || between(previous, last) < periodMs / (4 * count)) return false;
    return Date.parse((await read(last))?.started ?? "") > previous.time.getTime();
  };
  const late: LateShard[] = [];
  for (let index = 0; index < count; index++) {
    const shard = { index, count };
    const last = runs.get(index)?.at(-1);
    if (last && (await isInRound(last, index))) continue;
    const isOverdue = !last || Number(now) - Number(last.time) > 1.5 * periodMs;
    late.push({ shard, lastAt: last?.time, isOverdue, lacksBackup: !(await hasBackup(shard)) });
  }
  return late;
}

/** The late shards that have made no backup since a moment, so a restore of it lacks something. */
export async function shardsLateFor(catalogue: Snapshots, at: Date): Promise<readonly LateShard[]> {
  return (await lateShards(catalogue)).filter(({ lastAt }) => lastAt === undefined || lastAt < at);
}

/** The snapshots of as many shards as the newest one counts. */
function ofLayout(names: readonly SnapshotName[]): readonly SnapshotName[] {
  const count = names.findLast(({ shard }) => shard)?.shard?.count;
  return names.filter(({ shard }) => shard !== undefined && shard.count === count);
}

const between = (earlier?: SnapshotName, later?: SnapshotName): number => Number(later?.time) - Number(earlier?.time);

/** A sentence without its full stop. */
export function lateShardText({ shard, lastAt, lacksBackup }: LateShard): string {
  const name = `shard ${shardText(shard)}`;
  if (lastAt) return `${name} is behind the other shards: its last backup was at ${timeText(lastAt.toISOString())}`;
  return `${name} has not run a backup yet, so its streams ${lacksBackup ? "may have no backups" : "have only older backups"}`;
}
