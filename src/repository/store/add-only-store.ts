import { RelightError } from "../../errors.ts";
import { changedStore } from "./guarded-store.ts";
import { withinSite } from "./site-folder.ts";
import type { Store } from "./store.ts";

const isBackupData = (name: string): boolean => /^(?:packs\/|snapshots\/(?:\d|hold-))/.test(withinSite(name));

/** A store that deletes no snapshot, no hold and no pack. It still deletes notes, reports and merged logs. */
export const addOnlyStore = (store: Store): Store =>
  changedStore(store, {
    delete: async (name) => {
      if (isBackupData(name))
        throw new RelightError("INTERNAL", `${name} can only be deleted by retention or by an operator`);
      await store.delete(name);
    },
  });
