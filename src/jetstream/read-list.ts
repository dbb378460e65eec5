import { ignoring, isRelightError, type RelightError } from "../errors.ts";
import type { Context } from "../system/context.ts";
import { inParallel } from "../system/in-parallel.ts";
import { until } from "../system/until.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import { timings } from "./timings.ts";

/** One page of a server's list. Its totals count everything that is assigned, including what does not answer. */
export interface ListPage<Info> {
  readonly total: number;
  readonly limit: number;
  readonly entries: readonly Info[];
  readonly missing?: readonly string[] | null;
  readonly offline?: Readonly<Record<string, string>> | null;
}

/** Functions to request streams, or the consumers of a stream. */
export interface Inventory<Info> extends Pick<Context, "clock"> {
  /** Returns all names, including offline ones. */
  readonly names: () => Promise<readonly string[]>;
  /** Throws if there is no answer. */
  readonly one: (name: string) => Promise<Info>;
}

export interface ListSource<Info> extends Inventory<Info> {
  readonly page: (offset: number) => Promise<ListPage<Info>>;
  /** Undefined or empty if the server left the name out. */
  readonly nameOf: (info: Info) => string | undefined;
}

export interface List<Info> {
  readonly answering: Info[];
  /** Names of those that exist but do not answer. */
  readonly missing: string[];
  /** The reason by name, where a server gives one. */
  readonly offline: Readonly<Record<string, string>>;
  /** Those of `missing` that were "not found" for seconds. Undefined: none. */
  readonly notFound?: readonly string[];
}

/** How many pages are requested together. A server waits 4 s for a page if anything on it does not answer. */
const pageConcurrency = 8;

/**
 * Reads a server's whole list, and then requests each entry without an answer by its name.
 *
 * If all servers of an entry are down, it appears twice on a page: among the answers, with an empty state and sometimes
 * without a name, and among the missing. Source: nats-server server/jetstream_cluster.go
 * (`jsClusteredStreamListRequest`).
 */
export async function readList<Info>(source: ListSource<Info>): Promise<List<Info>> {
  const answering = new Map<string, Info>();
  const missing = new Set<string>();
  const offline: Record<string, string> = {};
  let total = 0;
  const read = async (offset: number): Promise<ListPage<Info>> => {
    const page = await source.page(offset);
    total = Math.max(total, page.total);
    Object.assign(offline, page.offline);
    const silent = new Set([...(page.missing ?? []), ...Object.keys(page.offline ?? {})]);
    for (const name of silent) missing.add(name);
    for (const info of page.entries) {
      const name = source.nameOf(info);
      if (name && !silent.has(name)) answering.set(name, info);
    }
    return page;
  };
  const { limit, total: assigned } = await read(0);
  const offsets: number[] = [];
  for (let offset = limit; limit > 0 && offset < assigned; offset += limit) offsets.push(offset);
  await inParallel(offsets, pageConcurrency, async (offset) => {
    await read(offset);
  });

  const open = new Set(missing);
  // If entries were added or removed between two pages, others can be on no page.
  if (new Set([...answering.keys(), ...missing]).size < total) {
    for (const name of (await allowedNames(source)) ?? []) open.add(name);
  }
  const answers = await askEach(
    source,
    [...open].filter((name) => !answering.has(name)),
  );
  return listOf(new Map<string, Info | RelightError>([...answering, ...answers]), offline);
}

/** Sorts the answers by name into a list. `offline`: the reasons that a server gave. */
export function listOf<Info>(
  answers: ReadonlyMap<string, Info | RelightError>,
  offline: Readonly<Record<string, string>> = {},
): List<Info> {
  const answering: Info[] = [];
  const silent = new Map<string, RelightError>();
  for (const [name, answer] of answers) {
    if (isRelightError(answer)) silent.set(name, answer);
    else answering.push(answer);
  }
  const reasons = [...silent].flatMap(([name, error]) => {
    const reason = offline[name] ?? (error.code === "TIMEOUT" ? undefined : error.message);
    return reason === undefined ? [] : [[name, reason]];
  });
  const notFound = [...silent].flatMap(([name, error]) => (isNotFound(error) ? name : []));
  return {
    answering,
    missing: [...silent.keys()].sort(),
    offline: Object.fromEntries(reasons),
    ...(notFound.length > 0 && { notFound }),
  };
}

/** How many requests run together. Answers are small, and the time-outs of missing ones then overlap. */
const requestConcurrency = 512;

/**
 * Requests each entry by its name. Returns its information or the reason why there is none. Deleted entries are left
 * out.
 */
export async function askEach<Info>(
  inventory: Inventory<Info>,
  wanted: readonly string[],
): Promise<ReadonlyMap<string, Info | RelightError>> {
  const answers = new Map<string, Info | RelightError>();
  let open = wanted;
  const askOpen = async (): Promise<boolean> => {
    const unknown: string[] = [];
    // The names keep their order, whichever answer comes first.
    const got = new Map<string, Info | RelightError>();
    await inParallel(open, requestConcurrency, async (name) => {
      try {
        got.set(name, await inventory.one(name));
      } catch (error) {
        if (!isRelightError(error)) throw error;
        got.set(name, error);
        if (isNotFound(error)) unknown.push(name);
      }
    });
    for (const name of open) answers.set(name, got.get(name) as Info | RelightError);
    if (unknown.length === 0) return true;
    const existing = new Set((await allowedNames(inventory)) ?? unknown);
    for (const name of unknown) if (!existing.has(name)) answers.delete(name);
    open = unknown.filter((name) => existing.has(name));
    return open.length === 0;
  };
  await until({ clock: inventory.clock }, timings.listedButNotFound, askOpen);
  return answers;
}

/**
 * Requests entries without the list that confirms their existence, so none is ever left out as deleted.
 *
 * Without a meta leader, every server that does not lead an entry answers "unavailable" after 500 ms. That can overtake
 * the answer of a busy leader, so those entries are requested a second time.
 */
export async function readByName<Info>(
  source: Omit<Inventory<Info>, "names">,
  names: readonly string[],
): Promise<Omit<List<Info>, "notFound">> {
  const inventory = { ...source, names: async () => names };
  const answers = await askEach(inventory, names);
  const unavailable = names.filter((name) => isRelightError(answers.get(name), "STREAM_OFFLINE"));
  const { answering, missing, offline } = listOf(new Map([...answers, ...(await askEach(inventory, unavailable))]));
  return { answering, missing, offline };
}

/** Returns the names, or undefined if the user lacks the permission for them. */
async function allowedNames({ names }: Pick<Inventory<unknown>, "names">): Promise<readonly string[] | undefined> {
  return await names().catch(ignoring("PERMISSION_DENIED"));
}

function isNotFound(error: RelightError): boolean {
  return error.code === "STREAM_NOT_FOUND" || error.context.errCode === ApiErrorCode.consumerNotFound;
}
