import { changedStore } from "../../src/repository/store/guarded-store.ts";
import { deletionRefused, type Store } from "../../src/repository/store/store.ts";

/** A store that refuses to delete an object while `isKept` says so, as a lock or a missing permission does. */
export function refusingStore(store: Store, isKept: (name: string) => boolean = () => true): Store {
  return changedStore(store, {
    delete: async (name) => {
      if (isKept(name)) throw deletionRefused(store, name, "the object is locked");
      await store.delete(name);
    },
  });
}
