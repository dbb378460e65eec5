import { randomBytes } from "node:crypto";
import { type Shard, shardOfId } from "../snapshots/shard.ts";
import { timeOf } from "../snapshots/snapshot.ts";
import { listOwn, listOwnEnds } from "../store/object-names.ts";
import { type Store, type StoredObject, unlessWithheld } from "../store/store.ts";

export const logPrefix = "logs/";

/** What the name of a log object says. Times are in ms, by the store's clock. */
export interface LogName extends StoredObject {
  readonly writer: string;
  /** Set if the writer follows only the streams of this shard. */
  readonly shard?: Shard | undefined;
  /** The numbers of the writer's objects that it holds. */
  readonly first: number;
  readonly last: number;
  readonly from: number;
  /** No change in it is later, and no snapshot that it needs. */
  readonly until: number;
  readonly isMerged: boolean;
  /** How often retention has rewritten it without some streams' changes. */
  readonly generation: number;
}

export interface LogListing {
  /** Oldest first. */
  readonly objects: readonly LogName[];
  /** Objects that a merged or rewritten one replaces, each with that one. */
  readonly covered: readonly { readonly object: LogName; readonly by: LogName }[];
  /** This user may not list the log. That must not stop the work with snapshots. */
  readonly isWithheld?: true;
}

export const stamp = (ms: number): string => new Date(ms).toISOString().replace(/[-:]/g, "");
const count = (number: number): string => String(number).padStart(10, "0");

export const logName = (time: number, writer: string, number: number): string =>
  `${logPrefix}${stamp(time)}-${writer}-${count(number)}`;

/** Two processes may merge the same objects, so the name has a random part. */
export const mergedName = (first: LogName, last: LogName, until: number): string =>
  `${rangeName({ ...first, last: last.last, until })}-${randomPart()}`;

/** The name of an object's next generation. It has the same numbers and times, so readers select it as before. */
export function rewrittenName(object: LogName): string {
  const generation = (object.generation + 1).toString(16).padStart(generationDigits, "0");
  return `${rangeName(object)}-${generation}${randomPart()}`;
}

const generationDigits = 4;
const randomDigits = 8;
const randomPart = (): string => randomBytes(randomDigits / 2).toString("hex");

/** All generations of an object share this part of the name. */
const rangeName = ({ from, writer, first, last, until }: LogName): string =>
  `${logName(from, writer, first)}-${count(last)}-${stamp(until)}`;

/** The names of an object's original and of all its generations begin with this. */
export const generationPrefix = ({ from, writer, first }: LogName): string => logName(from, writer, first);

/** The writer and the number of an object that is not merged. Pure. */
export const parseLogPosition = (name: string): Pick<LogName, "writer" | "last"> =>
  parse({ name, bytes: 0, modified: new Date(0) });

function parse(object: StoredObject): LogName {
  const [time = "", writer = "", first, last = first, until, id = ""] = object.name.slice(logPrefix.length).split("-");
  const generation = id.length > randomDigits ? Number.parseInt(id.slice(0, generationDigits), 16) : 0;
  const isRewrittenSingle = generation > 0 && until === time && first === last;
  return {
    ...object,
    writer,
    shard: shardOfId(writer),
    first: Number(first),
    last: Number(last),
    isMerged: until !== undefined && !isRewrittenSingle,
    generation,
    from: Number(timeOf(time)),
    until: Number(timeOf(until ?? time)),
  };
}

/** When the oldest object begins, in ms; undefined: there is none. Throws the store's errors. */
export async function logBegins(store: Pick<Store, "list" | "listEnds">): Promise<number | undefined> {
  const [oldest] = (await listOwnEnds(store, logPrefix).catch(unlessWithheld))?.objects ?? [];
  return oldest && parse(oldest).from;
}

/** It may leave out the objects that begin before `from`, in ms. Throws the store's errors. */
export async function listLog(store: Pick<Store, "list">, from?: number): Promise<LogListing> {
  const after = from !== undefined && Number.isFinite(from) ? logPrefix + stamp(from) : undefined;
  const listed = await listOwn(store, logPrefix, after).catch(unlessWithheld);
  if (listed === undefined) return { objects: [], covered: [], isWithheld: true };
  const all = listed.map(parse);
  const rewritten = findRewritten(all);
  const merged = findMerged(all.filter((object) => !rewritten.has(object)));
  const replacements = new Map(merged);
  for (const [object, newest] of rewritten) replacements.set(object, merged.get(newest) ?? newest);
  return {
    objects: all.filter((object) => !replacements.has(object)),
    covered: [...replacements].map(([object, by]) => ({ object, by })),
  };
}

/** Maps each older generation to the newest one. Names break a tie, so that concurrent runs keep the same object. */
function findRewritten(objects: readonly LogName[]): ReadonlyMap<LogName, LogName> {
  if (objects.every(({ generation }) => generation === 0)) return new Map();
  const pairs = [...Map.groupBy(objects, rangeName).values()].flatMap((generations) => {
    const [newest, ...older] = generations.sort((a, b) => b.generation - a.generation || (a.name < b.name ? 1 : -1));
    return newest?.generation ? older.map((object) => [object, newest] as const) : [];
  });
  return new Map(pairs);
}

/** Maps each small object that a merged one contains to that one. */
function findMerged(objects: readonly LogName[]): ReadonlyMap<LogName, LogName> {
  const merged = new Map<LogName, LogName>();
  for (const ofWriter of Map.groupBy(objects, ({ writer }) => writer).values()) {
    let by: LogName | undefined;
    for (const object of ofWriter.sort((a, b) => a.first - b.first || Number(b.isMerged) - Number(a.isMerged))) {
      if (object.isMerged) by = by && by.last > object.last ? by : object;
      else if (by && object.last <= by.last) merged.set(object, by);
    }
  }
  return merged;
}

/** What the log holds. The times are those of its first and last object; RFC 3339. */
export interface LogExtent {
  readonly since: string;
  readonly until: string;
  readonly objects: number;
  readonly bytes: number;
}

/** Undefined if the log is empty. Throws the store's errors. */
export async function logExtent(store: Pick<Store, "list">): Promise<LogExtent | undefined> {
  const { objects, covered } = await listLog(store);
  const [first] = objects;
  if (first === undefined) return undefined;
  const all = [...objects, ...covered.map(({ object }) => object)];
  return {
    since: new Date(first.from).toISOString(),
    until: new Date(objects.reduce((last, { until }) => Math.max(last, until), 0)).toISOString(),
    objects: all.length,
    bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}
