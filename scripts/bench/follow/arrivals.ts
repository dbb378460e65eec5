import { listLog } from "../../../src/repository/log/log-names.ts";
import { clockMs } from "./clock-ms.ts";
import type { Load } from "./load.ts";
import type { Site } from "./site.ts";

/** Notes when each object of the log appears in the store. That tells what a kill at any moment would have cost. */
export class Arrivals implements Disposable {
  readonly #site: Site;
  readonly #times = new Map<string, number>();
  readonly #timer: NodeJS.Timeout;

  constructor(site: Site) {
    this.#site = site;
    this.#timer = setInterval(() => {
      for (const name of site.objectsIn("logs")) if (!this.#times.has(name)) this.#times.set(name, clockMs());
    }, 20);
  }

  /** The loss is largest just before an object appears, and at the end. Snapshots are not counted as a help. */
  async worstLossMs(load: Load, streams: number): Promise<number> {
    const { repository } = this.#site;
    const end = clockMs();
    const { objects, covered } = await listLog(repository.store);
    const small = [...objects, ...covered.map(({ object }) => object)].filter(({ isMerged }) => !isMerged);
    const stored = new Array<number>(streams).fill(0);
    const lossAt = (at: number): number => Math.max(...stored.map((last, stream) => load.lostMs(stream, last, at)));
    let worst = 0;
    for (const object of small.sort((a, b) => a.first - b.first)) {
      worst = Math.max(worst, lossAt(this.#times.get(object.name) ?? end));
      for (const { stream, seen } of await repository.log.changesIn(object)) {
        if (seen) stored[Number(stream.slice(1))] = seen.through;
      }
    }
    return Math.max(worst, lossAt(end));
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
