import { archivedConsumers } from "../../archive/captured-state.ts";
import { withStartFloors } from "../../jetstream/ack-floor.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { History } from "../../source/merge/history.ts";
import { applyMerge, findMerge, type Merged, searchedStream } from "../../source/merge/merge-histories.ts";
import { type Context, uncancelled } from "../../system/context.ts";
import { earlyDeliveryText } from "../plan/early-deliveries.ts";
import { type Findings, joinFindings } from "../plan/fault.ts";
import { type PreparedRestore, prepareRestore } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { verifiesWhileSending } from "../send/send-backup.ts";
import { closedConfig } from "../swap/closed-config.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { Sending, SwapContent, TakenStream } from "../swap/swap-order.ts";
import { withLatecomers } from "./latecomers.ts";
import { noHistory } from "./live-history.ts";
import { checkLostPositions } from "./lost-positions.ts";
import { renumbersMessages } from "./merge-steps.ts";
import { MergedCopies } from "./merged-copies.ts";
import { needsCheck, type PlannedMerge } from "./planned-merge.ts";

/** A stream that has left, and the merged stream with it. */
export interface MergedStep {
  readonly history: History;
  readonly merged: Merged;
}

/** What a merge restores: the backups, then each stream that has had the name. */
export class MergedContent implements SwapContent {
  readonly copies: MergedCopies;
  readonly #context: Context;
  readonly #session: Session;
  readonly #planned: PlannedMerge;
  readonly #steps = new Map<TakenStream, MergedStep>();

  constructor(context: Context, session: Session, planned: PlannedMerge) {
    this.#context = uncancelled(context);
    this.#session = session;
    this.#planned = planned;
    this.copies = new MergedCopies(session.api, planned);
  }

  get target(): RestoreTarget {
    return this.#planned.prepared.target;
  }

  get lastTime(): string | null {
    return this.#planned.merge.older.description.facts.lastTime;
  }

  /** Known once the stream was part of a restore. */
  stepOf(taken: TakenStream): MergedStep | undefined {
    return this.#steps.get(taken);
  }

  async prepare({ taken, findLatecomer, isSent }: Sending): Promise<PreparedRestore> {
    const {
      config: own,
      prepared: { target, options, live },
    } = this.#planned;
    const merged = isSent ? this.#planned.merged : await this.#checkedWith(taken);
    const source = withLatecomers(merged, async () => {
      const latecomer = await findLatecomer();
      return latecomer && { merged: await this.#checkedWith(latecomer.taken), remove: latecomer.remove };
    });
    const config = closedConfig(own, target.version, taken.length > 0 ? target.account : undefined);
    // Newer messages may push returning ones out, and the restore must allow for that.
    const unlimited = { ...config, max_bytes: -1, max_msgs_per_subject: -1 };
    const prepared = prepareRestore(
      source,
      { ...merged.description, config: unlimited, created: this.copies.createdOf(merged) },
      target,
      // The plan has put the chosen settings into `config`, and has made the cut.
      { ...options, config, cut: undefined },
      { copies: [], inUse: live.inUse },
    );
    return verifiesWhileSending(this.#session, prepared) ? prepared : await verifyRestore(prepared, {});
  }

  async whileMissing(
    prepared: PreparedRestore,
    [first]: readonly TakenStream[],
    isPutBack: boolean,
  ): Promise<PreparedRestore> {
    if (isPutBack) this.copies.putBack();
    await this.copies.setStarts(prepared.plan, first?.saved.streamLastSequence);
    return prepared;
  }

  async checkConsumers(context: Context): Promise<Partial<Findings>> {
    const positions = await checkLostPositions(context, this.#session, this.#planned);
    // Messages may have become pending since the plan, and the server may have refused the snapshot of their timers.
    const announced = new Set(this.#planned.prepared.backup.lostTimers);
    const lostTimers = [...this.#steps.values()].at(-1)?.merged.description.lostTimers ?? [];
    const unannounced = lostTimers.filter((name) => !announced.has(name));
    return joinFindings([positions, { notes: unannounced.length > 0 ? [earlyDeliveryText(unannounced)] : [] }]);
  }

  openConfig(): StreamConfig {
    return this.#planned.config;
  }

  /** The merged stream, once it has passed the comparison. The swap deletes the taken streams only after this. */
  async #checkedWith(taken: readonly TakenStream[]): Promise<Merged> {
    const planned = this.#planned;
    let { merged } = planned;
    const live: History[] = [];
    for (const [at, one] of taken.entries()) {
      const isPlanned = at === 0 && planned.live !== undefined;
      const step = this.#steps.get(one) ?? (await this.#step(one, isPlanned ? undefined : merged));
      this.#steps.set(one, step);
      merged = step.merged;
      if (isPlanned || !one.info.config.mirror) live.push(step.history);
    }
    if (taken.length > 0 || needsCheck(planned)) await planned.check.require(this.#context, { merged, live });
    return merged;
  }

  /** `before`: what comes before it, unless it is the stream that the plan has seen. */
  async #step({ info, saved, consumers }: TakenStream, before: History | undefined): Promise<MergedStep> {
    const { merge } = this.#planned;
    const savedHistory = await saved.history();
    const history = withConsumers(savedHistory, await withStartFloors(consumers, searchedStream(savedHistory)));
    if (!before) {
      // A mirror that was behind has begun to copy what its backup has.
      const hasBegun = info.config.mirror && renumbersMessages(merge, history);
      if (hasBegun) throw outdatedSwapError(info.config.name);
      return { history, merged: applyMerge(merge, history) };
    }
    // A mirror that was created meanwhile has only what its origin has.
    const newer = info.config.mirror ? { ...noHistory(info.config), consumers: history.consumers } : history;
    return { history, merged: applyMerge(await findMerge(before, newer, { keepOrder: merge.keepOrder }), newer) };
  }
}

/** The latest positions. Only a backup knows which messages are unacknowledged, so it counts where there are some. */
function withConsumers(saved: History, reported: readonly ConsumerInfo[]): History {
  const exact = new Map(
    saved.consumers.filter(({ state }) => state?.pending.length).map((one) => [one.name, one.state]),
  );
  const consumers = archivedConsumers(reported, saved.lastSequence).map((one, at) => {
    const state = exact.get(one.name);
    return state && (reported[at]?.num_ack_pending ?? 0) > 0 ? { ...one, state } : one;
  });
  const lostTimers = reported
    .filter(({ name, num_ack_pending }) => num_ack_pending > 0 && !exact.has(name))
    .map(({ name }) => name);
  return { ...saved, consumers, description: { ...saved.description, lostTimers } };
}
