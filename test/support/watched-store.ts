import type { Store } from "../../src/repository/store/store.ts";

export interface StoreRequest {
  readonly kind: "list" | "get" | "put" | "delete" | "now";
  /** Of the object, or the prefix of a list. */
  readonly name: string;
  /** What is put. */
  readonly bytes?: Uint8Array;
}

/** Carries out a request with `work`, earlier, later, or not at all. */
export type Watch = <Result>(request: StoreRequest, work: () => Promise<Result>) => Promise<Result>;

/** A store of which every request goes through `watch`, which can count, wait and fail. */
export function watchedStore(store: Store, watch: Watch): Store {
  const { listEnds, lookUp } = store;
  return {
    address: store.address,
    list: (prefix, after) => watch({ kind: "list", name: prefix }, () => store.list(prefix, after)),
    ...(listEnds && {
      listEnds: (prefix, count) => watch({ kind: "list", name: prefix }, () => listEnds.call(store, prefix, count)),
    }),
    ...(lookUp && { lookUp: (names) => watch({ kind: "list", name: "packs/" }, () => lookUp.call(store, names)) }),
    get: (name, range) => watch({ kind: "get", name }, () => store.get(name, range)),
    put: (name, bytes) => watch({ kind: "put", name, bytes }, () => store.put(name, bytes)),
    delete: (name) => watch({ kind: "delete", name }, () => store.delete(name)),
    now: () => watch({ kind: "now", name: "" }, () => store.now()),
  };
}
