import { RelightError } from "../../errors.ts";
import { currentDate } from "../../system/context.ts";
import { putBrief, type Store } from "./store.ts";

/** Wraps a store and overrides the given methods. */
export function changedStore(store: Store, methods: Partial<Store>): Store {
  const { renewLocks, rules, listEnds, lookUp } = store;
  return {
    address: store.address,
    flags: store.flags,
    list: (...request) => store.list(...request),
    ...(listEnds && { listEnds: listEnds.bind(store) }),
    ...(lookUp && { lookUp: lookUp.bind(store) }),
    get: (name, range, pace) => store.get(name, range, pace),
    put: (name, bytes, pace) => store.put(name, bytes, pace),
    // No write may pass by a changed `put`.
    putBrief: (name, bytes) => methods.put?.(name, bytes) ?? putBrief(store, name, bytes),
    delete: (name) => store.delete(name),
    ...(renewLocks && { renewLocks: (isNeeded, now) => renewLocks.call(store, isNeeded, now) }),
    ...(rules && { rules: rules.bind(store) }),
    now: () => store.now(),
    asOf: store.asOf,
    history: store.history,
    archive: store.archive,
    ...methods,
  };
}

/** A store that waits for `permit` before it writes or deletes an object. If that throws, nothing is changed. */
export function guardedStore(store: Store, permit: (name: string) => Promise<void>): Store {
  return changedStore(store, {
    put: async (name, bytes, pace) => {
      await permit(name);
      await store.put(name, bytes, pace);
    },
    putBrief: async (name, bytes) => {
      await permit(name);
      await putBrief(store, name, bytes);
    },
    delete: async (name) => {
      await permit(name);
      await store.delete(name);
    },
  });
}

/** Wraps a store so that it never writes. It uses the local clock, because reading a store's clock takes a write. */
export function readOnlyStore(store: Store): Store {
  const refuse = async (name: string): Promise<never> => {
    throw new RelightError("STORE_DENIED", `cannot modify ${store.address}/${name}: this command is read-only`);
  };
  return { ...guardedStore(store, refuse), now: async () => currentDate() };
}
