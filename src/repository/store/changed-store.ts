import type { Store } from "./store.ts";

/** Wraps a store and overrides the given methods. */
export function changedStore(store: Store, methods: Partial<Store>): Store {
  const { renewLocks } = store;
  return {
    address: store.address,
    list: (prefix) => store.list(prefix),
    get: (name, range, pace) => store.get(name, range, pace),
    put: (name, bytes, pace) => store.put(name, bytes, pace),
    delete: (name) => store.delete(name),
    ...(renewLocks && { renewLocks: (isNeeded, now) => renewLocks.call(store, isNeeded, now) }),
    now: () => store.now(),
    ...methods,
  };
}
