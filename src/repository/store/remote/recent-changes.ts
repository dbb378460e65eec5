import type { Clock } from "../../../system/clock.ts";
import type { StoredObject } from "../store.ts";

/** The longest delay that we expect before a change appears in listings. */
const listedAfterMs = 60_000;

/** What one store has written and deleted a short while ago, for a service whose listings lag behind. */
export class RecentChanges {
  readonly #find: (name: string) => Promise<StoredObject | undefined>;
  readonly #clock: Clock;
  readonly #changes = new Map<string, { readonly at: number; readonly isDeletion: boolean }>();

  /** `find` asks for one object, without a listing. */
  constructor(find: (name: string) => Promise<StoredObject | undefined>, clock: Clock) {
    this.#find = find;
    this.#clock = clock;
  }

  note(name: string, change: "written" | "deleted"): void {
    this.#changes.set(name, { at: this.#clock.now(), isDeletion: change === "deleted" });
  }

  /** Corrects a listing, which is given by name. `covers`: whether the listing should have an object of this name. */
  async correct(listed: Map<string, StoredObject>, covers: (name: string) => boolean): Promise<void> {
    for (const [name, { at, isDeletion }] of this.#changes) {
      if (this.#clock.now() - at > listedAfterMs) this.#changes.delete(name);
      else if (isDeletion) listed.delete(name);
      else if (covers(name) && !listed.has(name)) {
        const object = await this.#find(name);
        if (object) listed.set(name, object);
      }
    }
  }
}
