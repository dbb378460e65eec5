import type { Store } from "../../src/repository/store/store.ts";
import { watchedStore } from "./watched-store.ts";

/**
 * What a crash leaves of the object being written: nothing, or a truncated object. A disk that loses confirmed writes
 * causes the latter.
 */
export type CrashEnd = "nothing" | "half" | "no bytes";

/** A store whose host crashes at its nth change. From then on nothing changes. */
export class CrashingStore {
  readonly store: Store;
  hasCrashed = false;

  constructor(store: Store, at: number, end: CrashEnd) {
    let changes = 0;
    this.store = watchedStore(store, async ({ kind, name, bytes }, work) => {
      if (kind !== "put" && kind !== "delete") return await work();
      if (changes++ < at) return await work();
      if (!this.hasCrashed && bytes && end !== "nothing") {
        await store.put(name, bytes.subarray(0, end === "half" ? bytes.length >> 1 : 0));
      }
      this.hasCrashed = true;
      throw new Error("the host has crashed");
    });
  }
}
