import { type Clock, systemClock } from "../../system/clock.ts";
import { isDated, type StoredObject } from "./store.ts";

export interface ListPage {
  /** Sorted by name. Only the last page may be empty. */
  readonly objects: readonly StoredObject[];
  /** No name follows them. */
  readonly isLast: boolean;
}

/** One request: the first objects with that prefix whose names sort after `after`. */
export type ReadPage = (prefix: string, after: string | undefined) => Promise<ListPage>;

/** What the last search of a long listing has found. */
interface KnownEnds {
  readonly first: readonly StoredObject[];
  /** The last objects come after this name. */
  readonly after: string;
  readonly at: number;
}

/** The oldest objects change little, so they are listed again only after this time. */
const knownMs = 60_000;

/** Gives `Store.listEnds` and `Store.lookUp` to a store that lists in pages. */
export class PagedListing {
  readonly #page: ReadPage;
  readonly #clock: Clock;
  readonly #known = new Map<string, KnownEnds>();

  constructor(page: ReadPage, clock = systemClock) {
    this.#page = page;
    this.#clock = clock;
  }

  async ends(prefix: string, count: number): Promise<readonly StoredObject[]> {
    const dated = (objects: readonly StoredObject[]) => objects.filter(({ name }) => isDated(name, prefix));
    const key = `${count} ${prefix}`;
    const known = this.#known.get(key);
    const isFresh = known !== undefined && this.#clock.monotonic() - known.at < knownMs;
    const start = isFresh ? { objects: known.first, isLast: false } : await this.#page(prefix, undefined);
    const whole = isFresh ? undefined : await this.#toEnd(prefix, start);
    if (whole) return whole;
    let end = known && (await this.#toEnd(prefix, await this.#page(prefix, known.after)));
    if (end === undefined || dated(end).length < count) {
      if (this.#known.delete(key) && isFresh) return await this.ends(prefix, count);
      end = await this.#search(prefix, start, count);
    }
    const lastOfFirst = dated(start.objects)[count - 1]?.name;
    const first = start.objects.filter(({ name }) => name <= (lastOfFirst ?? name));
    const after = dated(end)
      .slice(-2 * count)[0]
      ?.name.slice(0, -1);
    if (after) this.#known.set(key, { first, after, at: isFresh ? known.at : this.#clock.monotonic() });
    return [...first, ...end.filter(({ name }) => name > (first.at(-1)?.name ?? ""))];
  }

  /** Finds the last objects by their times. Each request narrows the span in which the listing ends. */
  async #search(prefix: string, start: ListPage, count: number): Promise<readonly StoredObject[]> {
    const timesOf = ({ objects }: ListPage) => objects.flatMap(({ name }) => timeIn(name, prefix) ?? []);
    let full = start;
    let tooLate = this.#clock.now();
    let stride: number | undefined;
    while (!isAtEnd(full, prefix)) {
      const times = timesOf(full);
      const first = times[0] ?? 0;
      const last = times.at(-1) ?? 0;
      const halfPageMs = Math.max(1, (last - first) / 2);
      // Near the end, or with times from the future, the next page is the best guess.
      const isNear = tooLate - last <= 2 * halfPageMs;
      const guess = Math.max(tooLate - (stride ?? halfPageMs), (last + tooLate) / 2);
      const page = await this.#page(prefix, isNear ? full.objects.at(-1)?.name : prefix + nameOf(guess));
      if (isNear) full = { ...page, objects: [...full.objects.slice(-2 * count), ...page.objects] };
      else if (timesOf(page).length >= count) full = page;
      else [tooLate, stride] = [guess, 8 * (stride ?? halfPageMs)];
    }
    return (await this.#toEnd(prefix, full)) ?? [];
  }

  /** Adds the pages with notes that follow. Returns undefined if names with times follow, too. */
  async #toEnd(prefix: string, page: ListPage): Promise<readonly StoredObject[] | undefined> {
    if (!isAtEnd(page, prefix)) return undefined;
    let { objects, isLast } = page;
    while (!isLast) {
      const next = await this.#page(prefix, objects.at(-1)?.name);
      [objects, isLast] = [[...objects, ...next.objects], next.isLast];
    }
    return objects;
  }

  /** Reads the first page of the folder, and if that lacks the first name, the page that begins with it. */
  async lookUp(names: readonly string[]): Promise<ReadonlyMap<string, StoredObject | undefined>> {
    const [wanted = ""] = names;
    const prefix = names.length === 1 ? wanted : wanted.slice(0, wanted.indexOf("/") + 1);
    const found = new Map<string, StoredObject | undefined>();
    for (const after of [undefined, wanted.slice(0, -1)]) {
      const { objects, isLast } = await this.#page(prefix, after);
      const byName = new Map(objects.map((object) => [object.name, object]));
      const isCovered = (name: string): boolean =>
        name > (after ?? "") && (isLast || name <= (objects.at(-1)?.name ?? ""));
      for (const name of names.filter(isCovered)) found.set(name, byName.get(name));
      if (found.has(wanted)) break;
    }
    return found;
  }
}

/** Whether no name with a time follows the page. Letters sort after digits. */
const isAtEnd = ({ objects, isLast }: ListPage, prefix: string): boolean =>
  isLast || (objects.at(-1)?.name ?? "") >= `${prefix}:`;

const nameOf = (ms: number): string => new Date(ms).toISOString().replace(/[-:]/g, "");

function timeIn(name: string, prefix: string): number | undefined {
  const text = name.slice(prefix.length).replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d\.\d+Z).*/, "$1-$2-$3:$4:$5");
  return (isDated(name, prefix) && Date.parse(text)) || undefined;
}
