import { RelightError } from "../../errors.ts";
import { latestEntries } from "../latest-entries.ts";
import type { Repository } from "../repository.ts";
import { isInShard, type Shard } from "../shard.ts";
import { overlaps } from "../shard-cover.ts";
import { latestStates } from "./latest-followed.ts";
import { type LogName, listLog, logPrefix } from "./log-names.ts";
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

/** The checks of the log's objects. `share`: of how many the messages are read too. Throws the store's errors. */
export async function logChecks(repository: Repository, share: number, shard?: Shard): Promise<readonly LogCheck[]> {
  const objects = (await listLog(repository.store)).objects.filter((one) => overlaps(one.shard, shard));
  const check = async (object: LogName): Promise<number> => {
    const changes = await readLog(repository, object);
    if (Math.random() >= share) return 0;
    await loadChanges(repository, changes);
    return changes.flatMap(({ segments }) => segments).reduce((sum, { messages }) => sum + messages, 0);
  };
  const checks = objects.map((object) => ({ object: object.name, check: () => check(object) }));
  if (objects.length === 0) return checks;
  if (holesIn(objects).length === 0)
    return [...checks, { object: logPrefix, check: () => checkLatest(repository, shard) }];
  // A listing that overlaps a merge may miss objects, but not twice the same.
  const again = new Set(holesIn((await listLog(repository.store)).objects).map(({ object }) => object));
  return [...checks, ...holesIn(objects).filter(({ object }) => again.has(object))];
}

/** The numbers do not show that the first objects of a writer are missing, but the last backups do not reach the others. */
async function checkLatest(repository: Repository, shard: Shard | undefined): Promise<number> {
  const holes = async (): Promise<ReadonlyMap<string, string>> => {
    const own = [...(await latestEntries(repository))].filter(([, entry]) => isInShard(entry, shard));
    const states = await latestStates(repository, new Map(own), { shard });
    return new Map([...states].flatMap(([key, { hole }]) => (hole ? [[key, hole]] : [])));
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
        const error = new RelightError("REPOSITORY_DAMAGED", `the log lacks objects between ${span}`);
        return [{ object: name, check: () => Promise.reject(error) }];
      });
  });
}
