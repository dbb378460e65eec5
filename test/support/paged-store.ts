import { changedStore } from "../../src/repository/store/guarded-store.ts";
import { PagedListing, type ReadPage } from "../../src/repository/store/list-pages.ts";
import type { Store, StoredObject } from "../../src/repository/store/store.ts";

/** Reads pages from a list that is sorted by name. */
export const pagesOf =
  (sorted: readonly StoredObject[], pageNames: number): ReadPage =>
  async (prefix, after = "") => {
    const start = firstIndex(sorted, (name) => name >= prefix && name > after);
    const found = sorted.slice(start, start + pageNames + 1).filter(({ name }) => name.startsWith(prefix));
    return { objects: found.slice(0, pageNames), isLast: found.length <= pageNames };
  };

function firstIndex(sorted: readonly StoredObject[], passes: (name: string) => boolean): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (passes((sorted[middle] as StoredObject).name)) high = middle;
    else low = middle + 1;
  }
  return low;
}

export interface PagedOptions {
  /** All objects of the store, sorted by name. Writes and deletions change this list. */
  readonly objects: StoredObject[];
  readonly pageNames: number;
  /** Called before each request, and so for each page. It may wait. */
  readonly onRequest: (kind: "list" | "other") => Promise<unknown> | unknown;
}

/** Makes any store list like a bucket, in pages. Nobody else may write to it meanwhile. */
export function pagedStore(store: Store, { objects, pageNames, onRequest }: PagedOptions): Store {
  const request = async <Result>(kind: "list" | "other", work: () => Promise<Result>): Promise<Result> => {
    await onRequest(kind);
    return await work();
  };
  const page: ReadPage = (prefix, after) => request("list", () => pagesOf(objects, pageNames)(prefix, after));
  const paged = new PagedListing(page);
  const placeOf = (name: string): number => firstIndex(objects, (other) => other >= name);
  return changedStore(store, {
    list: async (prefix) => {
      const all: StoredObject[] = [];
      for (let isLast = false; !isLast;) {
        const next = await page(prefix, all.at(-1)?.name);
        all.push(...next.objects);
        isLast = next.isLast;
      }
      return all;
    },
    listEnds: (prefix, count) => paged.ends(prefix, count),
    lookUp: (names) => paged.lookUp(names),
    get: (name, range) => request("other", () => store.get(name, range)),
    put: async (name, bytes) => {
      await request("other", () => store.put(name, bytes));
      objects.splice(placeOf(name), 0, { name, bytes: bytes.length, modified: new Date() });
    },
    delete: async (name) => {
      await request("other", () => store.delete(name));
      if (objects[placeOf(name)]?.name === name) objects.splice(placeOf(name), 1);
    },
    now: () => request("other", () => store.now()),
  });
}
