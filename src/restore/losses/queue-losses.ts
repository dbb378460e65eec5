import { ignoring } from "../../errors.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { findSnapshot } from "../../repository/snapshots/find-snapshot.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { repositoryStates } from "../../source/repository-source.ts";
import type { FoundAccident } from "../choose/accident.ts";
import { baseTimeOf } from "../choose/search.ts";
import type { EndedStream } from "../job/loss-review.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import type { LossSearch, ReadBackups } from "./find-losses.ts";

/**
 * Finds what a merged queue has lost since its last backup. The backup after the merge replaces that baseline, so this
 * is the last chance to report the loss.
 *
 * Only the consumers' counters show a purge. An append keeps them, so the live queue is checked afterwards. A swap
 * rewrites them, but its safety snapshot has checked them. A reset, and a swap that saves into a directory, need
 * `saveEvidence`.
 */
export class QueueLosses {
  readonly #backups: ReadBackups;
  /** By stream. */
  readonly #savedPurges = new Map<string, Promise<readonly FoundAccident[]>>();

  /** `backups`: the repository before the job changed anything. */
  constructor(backups: ReadBackups) {
    this.#backups = backups;
  }

  /** The finder throws its errors later. */
  async saveEvidence({ stream, config }: RestorePlan): Promise<void> {
    const { entries, account, accidents } = this.#backups;
    const last = entries.get(keyOf({ account, stream }));
    if (!last || !removesAcknowledged(config)) return;
    const purges = accidents.purgesSinceBackup(last);
    this.#savedPurges.set(stream, purges);
    await purges.catch(ignoring());
  }

  /** Undefined unless a queue was merged. The finder throws the errors of the repository and the API. */
  finderFor(ended: EndedStream): LossSearch["findUnrecorded"] {
    const { plan, sources } = ended;
    if (!plan.merge || !removesAcknowledged(plan.config)) return undefined;
    return async (last, open) => {
      const restoresLastBackup =
        !plan.merge?.moved?.isAlone && repositoryStates(sources).some(({ entry }) => entry.takenAt >= baseTimeOf(last));
      // That merge is compared with its own sources. Beside other losses, the purge still needs its unrecoverable period,
      // but the counters and the merge may name different followed states for it.
      if (restoresLastBackup && (open.length === 0 || last.record.followed)) return [];
      return await this.#find(ended, last);
    };
  }

  async #find({ plan, mergeSnapshot }: EndedStream, last: StreamEntry): Promise<readonly FoundAccident[]> {
    const { repository, accidents } = this.#backups;
    const isSwapped = plan.merge?.way === "swap" && plan.action !== "skip";
    if (!isSwapped) return await (this.#savedPurges.get(plan.stream) ?? accidents.purgesSinceBackup(last));
    if (mergeSnapshot === undefined) return (await this.#savedPurges.get(plan.stream)) ?? [];
    const { streams } = await repository.readSnapshot(await findSnapshot(repository, mergeSnapshot));
    const saved = streams.find((entry) => keyOf(entry) === keyOf(last));
    return saved ? await accidents.recordedSince(last, saved) : [];
  }
}
