import assert from "node:assert/strict";
import { it } from "node:test";
import { largeTrial, storeTrials } from "../../src/repository/store/conformance.ts";
import type { Store } from "../../src/repository/store/store.ts";

/** Makes a new, empty store. With `refusesDeletions`, whatever is behind it must refuse to delete, in its own words. */
export type OpenStore = (refusesDeletions: boolean) => Promise<{ readonly store: Store } & AsyncDisposable>;

/** Runs the conformance suite, and again with deletions refused. */
export function itIsAStore(open: OpenStore, { hasConditionalWrites = true } = {}): void {
  for (const refuses of [false, true]) {
    for (const trial of storeTrials.filter((one) => !refuses || one !== largeTrial)) {
      it(trial.name + (refuses ? ", with deletions refused" : ""), async () => {
        await using opened = await open(refuses);
        const trait = await trial.run(opened.store, opened.store);
        if (trait === "no conditional writes" && !hasConditionalWrites) return;
        assert.equal(trait, refuses && trial.name.startsWith("deletes") ? "deletions are refused" : undefined);
      });
    }
  }
}
