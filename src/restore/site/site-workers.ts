import type { EventContext } from "../../system/context.ts";
import { awaitWorkers, watchOf, withWorkersSeen } from "../job/await-workers.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { withLaterNotes } from "./list-remainders.ts";
import type { RestoredSite } from "./restored-site.ts";
import { toStreamOutcome } from "./run-step.ts";
import type { SiteStreamResult } from "./site-run.ts";

/** Holds the results of a site's restore back until they can say what became of their workers. */
export class SiteWorkers {
  readonly #onResult: (result: SiteStreamResult) => void;
  /** Under the names that people know, which have the account. */
  readonly #watched: StreamRestoreResult[] = [];
  readonly #seen = new Map<string, Promise<SiteStreamResult>>();

  constructor(onResult: (result: SiteStreamResult) => void) {
    this.#onResult = onResult;
  }

  add(result: SiteStreamResult): void {
    const { key, name, detail, safetySnapshot } = result;
    if (!detail || !watchOf(detail)) {
      this.#onResult(result);
      return;
    }
    this.#watched.push({ ...detail, stream: name });
    const complete = async (): Promise<SiteStreamResult> => {
      const seen = { ...result, ...toStreamOutcome(await withWorkersSeen(detail), safetySnapshot) };
      this.#onResult(seen);
      return { ...seen, detail: undefined };
    };
    this.#seen.set(key, complete());
  }

  /** Waits as `awaitWorkers` does, and completes what the restore has returned. */
  async end(context: EventContext<StreamRestoreEvent>, restored: RestoredSite): Promise<RestoredSite> {
    await awaitWorkers(context, this.#watched);
    const results = await Promise.all(restored.results.map((one) => this.#seen.get(one.key) ?? one));
    const later = results.map(({ name, notes }, at) => ({
      name,
      notes: notes.filter((text) => !restored.results[at]?.notes.includes(text)),
    }));
    return { ...restored, results, remainders: withLaterNotes(restored.remainders, later) };
  }
}
