import { RelightError } from "../../errors.ts";
import { type DataSubset, isInSubset } from "../data-subset.ts";
import type { Repository } from "../repository.ts";
import { latestEntries } from "../snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../snapshots/shard.ts";
import { overlaps } from "../snapshots/shard-cover.ts";
import { wasMissing } from "../snapshots/snapshot.ts";
import { type ConfirmationNote, lastConfirmations } from "./confirmations.ts";
import { latestStates } from "./latest-followed.ts";
import { type LogName, listLog, logPrefix, parseLogPosition } from "./log-names.ts";
import { loadChanges, readLog } from "./log-object.ts";

/** A copy that is made rarely lacks what had expired in between, which is no damage. */
const longestHoleMs = 3_600_000;
/** An object that was stored this long after its time is a copy. */
const copiedAfterMs = 10 * 60_000;

export interface LogCheck {
  readonly object: string;
  /** Returns how many messages it has read. Throws what is wrong with the object. */
  readonly check: () => Promise<number>;
}

/**
 * The checks of the log's objects. `share`: of how many the messages are read too, besides the `suspects`. Throws the
 * store's errors.
 */
export async function logChecks(
  repository: Repository,
  share: DataSubset,
  shard?: Shard,
  suspects?: Pick<ReadonlySet<string>, "has">,
): Promise<readonly LogCheck[]> {
  // Read first, so that the listing has each object that they name.
  const notes = await lastConfirmations(repository);
  const objects = (await listLog(repository.store)).objects.filter((one) => overlaps(one.shard, shard));
  const check = async (object: LogName): Promise<number> => {
    const changes = await readLog(repository, object);
    if (!isInSubset(object.name, share) && !(repository.readsMessages && suspects?.has(object.name))) return 0;
    await loadChanges(repository, changes);
    return changes.flatMap(({ segments }) => segments).reduce((sum, { messages }) => sum + messages, 0);
  };
  const checks = objects.map((object) => ({ object: object.name, check: () => check(object) }));
  const cut = notes.filter(({ last }) => last !== undefined && !reaches(objects, parseLogPosition(last)));
  if (objects.length === 0 && cut.length === 0) return checks;
  if (holesIn(objects).length === 0)
    return [...checks, { object: logPrefix, check: () => checkLatest(repository, cut, shard) }];
  // A listing that overlaps a merge may miss objects, but not twice the same.
  const again = new Set(holesIn((await listLog(repository.store)).objects).map(({ object }) => object));
  return [...checks, ...holesIn(objects).filter(({ object }) => again.has(object))];
}

const reaches = (objects: readonly LogName[], { writer, last }: ReturnType<typeof parseLogPosition>): boolean =>
  objects.some((one) => one.writer === writer && one.last >= last);

/**
 * The numbers do not show that the first or the last objects of a writer are missing. But the last backups then do not
 * reach its other objects, or what it has confirmed. `cut`: the notes whose last object is gone, maybe by retention.
 */
async function checkLatest(
  repository: Repository,
  cut: readonly ConfirmationNote[],
  shard: Shard | undefined,
): Promise<number> {
  const holes = async (): Promise<ReadonlyMap<string, string>> => {
    const own = [...(await latestEntries(repository))].filter(([, entry]) => isInShard(entry, shard));
    const states = await latestStates(repository, new Map(own), { shard });
    const found = new Map([...states].flatMap(([key, { hole }]) => (hole ? [[key, hole]] : [])));
    for (const { key, through, at } of cut.flatMap(({ streams }) => streams)) {
      const { entry, warnings } = states.get(key) ?? {};
      // Damage is reported anyway, and retention may take the last state of a stream that is gone.
      if (!entry || wasMissing(entry) || warnings?.length) continue;
      if (entry.lastSequence >= through || entry.takenAt >= at) continue;
      found.set(
        key,
        `continuous backup reached sequence ${through}, but its data after sequence ${entry.lastSequence} is missing`,
      );
    }
    return found;
  };
  const first = await holes();
  // A chain may have begun at a snapshot that is newer than those which were read.
  const [key, hole] = (first.size > 0 && [...(await holes())].find(([key]) => first.has(key))) || [];
  if (hole) throw new RelightError("REPOSITORY_DAMAGED", `${key}: ${hole}`);
  return 0;
}

/** A writer numbers its objects, and retention deletes only the oldest ones. */
function holesIn(objects: readonly LogName[]): readonly LogCheck[] {
  return [...Map.groupBy(objects, ({ writer }) => writer).values()].flatMap((own) => {
    let last: LogName | undefined;
    return own
      .sort((a, b) => a.first - b.first)
      .flatMap((object) => {
        const before = last;
        if (!last || object.last > last.last) last = object;
        if (!before || object.first <= before.last + 1) return [];
        const isCopy = object.modified.getTime() - object.until > copiedAfterMs;
        if (isCopy && object.from - before.until > longestHoleMs) return [];
        const name = `logs/*-${object.writer}-${String(before.last + 1).padStart(10, "0")}`;
        const span = `${new Date(before.from).toISOString()} and ${new Date(object.from).toISOString()}`;
        const error = new RelightError("REPOSITORY_DAMAGED", `continuous backup data is missing between ${span}`);
        return [{ object: name, check: () => Promise.reject(error) }];
      });
  });
}
