import type { Picture, Sample } from "../state/picture.ts";
import { defaultGapMs } from "./take-picture.ts";

/** The latest looks. It keeps as many as a later picture may still need as its earlier look. */
export class SampleTrail {
  #samples: readonly Sample[] = [];

  get first(): Sample | undefined {
    return this.#samples[0];
  }

  get last(): Sample | undefined {
    return this.#samples.at(-1);
  }

  add(sample: Sample): void {
    // One look that is old enough for any picture is enough. Older ones are dropped.
    const old = this.#samples.findLastIndex(
      ({ takenAt }) => Date.parse(takenAt) <= Date.parse(sample.takenAt) - defaultGapMs,
    );
    this.#samples = [...this.#samples.slice(Math.max(0, old)), sample];
  }

  /** Puts a look together with the latest one that is at least `gapMs` older. */
  picture(later: Sample, gapMs = defaultGapMs): Picture {
    const at = Date.parse(later.takenAt);
    const earlier = this.#samples.findLast(({ takenAt }) => Date.parse(takenAt) <= at - gapMs) ?? null;
    return { format: "relight-cluster-picture", formatVersion: 1, earlier, later };
  }

  /** Forgets all looks, so that no later picture uses them. */
  clear(): void {
    this.#samples = [];
  }
}
