import { asRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { originOf } from "../../jetstream/restore-leftovers.ts";
import type { ConsumerMove } from "../../repository/restores/consumer-move.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { verifyMerge } from "../../source/merge/merge-histories.ts";
import { clockOf, uncancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { Ground, RestoreJob, StreamTask, Work } from "../job/restore-job.ts";
import { known, type StreamRestoreResult } from "../job/restore-result.ts";
import { inOrder, streamTask, type Task } from "../job/schedule.ts";
import { placeFields } from "../journal/safety/saved-stream.ts";
import type { Choices } from "../plan/choices.ts";
import { refusal } from "../plan/prepare-restore.ts";
import { receivingStreams } from "../plan/receiving-streams.ts";
import { roomForSwap, smallRoomBytes } from "../plan/required-space.ts";
import type { RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { reservationPriority } from "../plan/share-quota.ts";
import { requireRestorable } from "../swap/may-restore.ts";
import { competesForStreams, leftPlaceholders, temporaryOf, withoutStreams } from "../swap/name-keeper.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { SwapSafety } from "../swap/swap-safety.ts";
import { verifyCapacity } from "../swap/verify-capacity.ts";
import { releaseHeld } from "../swap/workers.ts";
import { EarlierAppends } from "./append/earlier-appends.ts";
import type { PlannedAppend } from "./append/plan-append.ts";
import { keptReceiptsNote, readReceipts, removeReceipts } from "./append/receipts.ts";
import { appendToStream } from "./append-to-stream.ts";
import { withAppendOffer } from "./choose-merge-method.ts";
import { resetConsumer, withSwapOffer } from "./consumers/reset-consumer.ts";
import { withReadOnlyHint } from "./merge-safety.ts";
import { mergeStream } from "./merge-stream.ts";
import { endsLoss, lacksOnlyExpired, type MergeEnd, mergedStream } from "./merged-stream.ts";
import type { PlannedMerge } from "./planned-merge.ts";
import { awaySince } from "./planned-merge.ts";
import { RelatedMerges } from "./related-merges.ts";
import { shareAmongMerges } from "./share-among-merges.ts";

/** Streams that are planned at once, and streams that are merged at once. */
const concurrency = { planned: 8, merged: 4 };
/** A larger stream has the link and both cores to itself, so that its publishers wait no longer than they must. */
const largeBytes = 8 * 1024 * 1024;

/** The merges of a job. Each brings back what its stream has lost, and keeps what it has. */
export class StreamMerges implements Work {
  readonly capacity = concurrency.merged;
  readonly #job: RestoreJob;
  readonly #target: RestoreTarget;
  readonly #shared: SwapJob & { readonly placeholders: Map<string, string> };
  readonly #related: RelatedMerges;
  readonly #appends: EarlierAppends;
  /** Those that are not refused, in their order. */
  readonly #planned: readonly PlannedMerge[];
  /** The streams whose merges will be tried. */
  readonly #ready = new Set<string>();
  readonly #restored: Map<string, number>;

  private constructor(
    job: RestoreJob,
    target: RestoreTarget,
    shared: SwapJob,
    { related, appends }: { readonly related: RelatedMerges; readonly appends: EarlierAppends },
    planned: readonly PlannedMerge[],
  ) {
    const { connections } = job;
    this.#job = job;
    this.#target = target;
    this.#restored = job.restored;
    this.#shared = { ...shared, placeholders: new Map(), sending: { connections, restored: this.#restored } };
    this.#related = related;
    this.#appends = appends;
    this.#planned = planned;
  }

  /**
   * Plans the merges, and settles the streams that need none. Several sources of one stream are merged in their order.
   * Throws USAGE, LOCKED, CANCELLED, and the errors of the repository.
   */
  static async plan(
    job: RestoreJob,
    { sources, target, elsewhere }: Ground,
    { cut, safety }: Pick<Choices, "cut"> & { readonly safety: () => Promise<SwapSafety> },
  ): Promise<StreamMerges> {
    const { session, context, options, choices, lock } = job;
    if (choices.as !== undefined || cut?.subjectRules?.length) {
      throw new RelightError("USAGE", "a merge cannot rename a stream or change its subjects", {
        hint: `Omit ${Flag.as} and ${Flag.subjectMap}, or omit ${Flag.ifExists} merge.`,
      });
    }
    const byStream = await byName(sources, (stream, error) => job.fail(stream, error));
    await lock?.take([...byStream.keys()]);
    const shared = { ...(await safety()), session, lock };
    // A killed merge can leave temporary streams, which may hold the subjects.
    const temporary = [...byStream.keys()].flatMap((stream) => temporaryOf(target, stream));
    const { target: clear, ordered: streams } = await shareAmongMerges(withoutStreams(target, temporary), byStream, {
      ...choices,
      ...context,
    });
    const appends = new EarlierAppends(
      session,
      options.repository ?? options.recordIn,
      target,
      choices.bucket?.to !== undefined,
    );
    const related = new RelatedMerges(shared, clear, {
      ...choices,
      ...context,
      cut,
      elsewhere,
      journal: shared.journal,
      appends,
    });
    const planned = await related.planAll(new Map(streams), concurrency.planned, (stream, error) => {
      if (context.signal?.aborted) throw known(error, context.signal);
      job.fail(stream, error);
    });
    const ordered = inOrder(planned.map((one) => ({ ...taskOf(job, one, clear.tight !== undefined), one }))).map(
      ({ one }) => one,
    );
    for (const one of ordered) {
      const { prepared } = one;
      const { plan } = prepared;
      const { stream, action } = plan;
      context.onEvent?.({ kind: "planned", plan });
      if (action === "refuse") job.settle({ stream, status: "refused", plan, error: refusal(prepared) });
      else if (isOnlyHeld(one) && !choices.dryRun) continue;
      else if (action === "skip") job.settle({ stream, status: "skipped", plan });
      else if (choices.dryRun) job.settle({ stream, status: "planned", plan, isVerified: false });
    }
    const accepted = choices.dryRun ? [] : ordered.filter(({ prepared }) => prepared.plan.action !== "refuse");
    return new StreamMerges(job, { ...target, tight: clear.tight }, shared, { related, appends }, accepted);
  }

  get asked(): readonly RestorePlan[] {
    return this.#planned.filter(hasWork).map(({ prepared }) => prepared.plan);
  }

  async begin(): Promise<readonly StreamTask[]> {
    await this.#clearTemporary();
    for (const { prepared } of this.#planned.filter(isOnlyHeld)) await this.#release(prepared.plan);
    for (const one of this.#planned.filter((one) => !hasWork(one))) await this.#endWithoutWork(one);
    const work = this.#planned.filter(hasWork);
    await this.#proveRoomOfSmallOnes(work);
    await this.#job.log.announce(work.map(({ config }) => config.name));
    const ready = [...(await this.#prepare(work.filter((one) => !isInPlace(one)))), ...work.filter(isInPlace)];
    for (const { config } of ready) this.#ready.add(config.name);
    return ready.map((one) => ({
      ...taskOf(this.#job, one, this.#target.tight !== undefined),
      prepared: one.prepared,
      plan: one.prepared.plan,
      awaySince: awaySince(one),
      run: () =>
        one.reset ? this.#reset(one, one.reset) : one.append ? this.#append(one, one.append) : this.#merge(one),
    }));
  }

  async end(): Promise<void> {
    if (this.#job.choices.dryRun) return;
    // The notes must outlast the merges until those are recorded.
    await this.#job.log.settled();
    await this.#shared.journal.close();
  }

  async #clearTemporary(): Promise<void> {
    const swapped = this.#planned.flatMap(({ work, config }) => (work === "swap" ? config.name : []));
    // Without these, a controller could create an interest stream, which drops what it acknowledges.
    for (const [stream, name] of leftPlaceholders(this.#target, swapped)) this.#shared.placeholders.set(stream, name);
    for (const { config } of this.#planned) {
      const others = temporaryOf(this.#target, config.name).filter(
        (name) => name !== this.#shared.placeholders.get(config.name),
      );
      for (const name of others) await this.#job.session.api.deleteStream(name);
    }
  }

  async #endWithoutWork(one: PlannedMerge): Promise<void> {
    const { journal } = this.#shared;
    const { stream } = one.prepared.plan;
    const isWhole = endsLoss(this.#job.choices, one.backups) && (await lacksOnlyExpired(one));
    if (one.unfinished) this.#restored.set(stream, one.merged.lastSequence);
    await this.#related.end(stream, async () => {
      const isRecorded = one.unfinished?.isFinishedElsewhere;
      if (one.live && !isRecorded && (one.unfinished || isWhole || one.hasReceipts)) await this.#record(one, one.live);
      else await this.#job.conclude({ plan: one.prepared.plan, sources: one.backups, returned: 0 });
      // A killed merge may have opened its stream, and not have said so.
      if (one.unfinished) await journal.end(stream);
    });
  }

  /** Does all that need not wait until publishers are blocked. Returns the merges that can go on. */
  async #prepare(work: readonly PlannedMerge[]): Promise<PlannedMerge[]> {
    const { session, context } = this.#job;
    const { journal, safety } = this.#shared;
    const ready = new Set(work);
    // Without a live stream nothing is deleted, and the backup is verified while it is sent.
    const swapped = work.filter(({ work, live }) => work === "swap" && live);
    await inParallel(swapped, concurrency.merged, async (one) => {
      const { stream } = one.prepared.plan;
      const totalBytes = one.merge.older.description.storedBytes;
      const onRead = (bytes: number): void => context.onEvent?.({ kind: "checking", stream, bytes, totalBytes });
      try {
        await verifyMerge(one.merge, { signal: context.signal, onRead });
        await requireRestorable(session, one.prepared);
      } catch (error) {
        ready.delete(one);
        this.#job.fail(stream, withAppendOffer(error, one.prepared.plan), one.prepared.plan);
      }
    });
    if (ready.size === 0) return [];
    const ahead = safety.isIncremental ? swapped.filter((one) => ready.has(one)) : [];
    const live = await Array.fromAsync(ahead, ({ config }) => session.api.findStream(config.name));
    try {
      await journal.begin([...ready]);
      await safety.saveAhead(
        context,
        live.filter((info) => info !== undefined),
      );
    } catch (error) {
      for (const { config, unfinished } of ready) if (!unfinished) await journal.withdraw(config.name);
      throw withReadOnlyHint(known(error, context.signal));
    }
    return [...ready];
  }

  /** `shown`: the plan that people have seen. The stream is planned again where the job has changed what that reads. */
  async #merge(shown: PlannedMerge): Promise<StreamRestoreResult> {
    const { context } = this.#job;
    const { journal, safety } = this.#shared;
    const { stream } = shown.prepared.plan;
    await this.#requireSameReceivers(shown);
    await this.#proveRoom(shown);
    const { away, ...ready } = await this.#related.prepare(stream, (name) => this.#ready.has(name));
    const merging = mergeStream(away ? uncancelled(context) : context, this.#shared, ready);
    const { planned, done: made } = await merging.finally(() => safety.forget(stream));
    if (!made) {
      await this.#endWithoutWork(planned);
      return { stream, status: "skipped", plan: planned.prepared.plan };
    }
    // The second plan of a stream that was taken away does not know that it was there.
    const done = away
      ? { ...made, ...placeFields(away), plan: { ...shown.prepared.plan, expected: made.plan.expected } }
      : made;
    const notes = [...done.outcome.notes];
    await this.#related
      .end(stream, async () => {
        notes.push(...(await this.#record(away ? shown : planned, done)));
        await journal.end(stream);
      })
      .catch((error: unknown) =>
        notes.push(
          `the stream was restored, but its in-progress marker could not be removed: ${asRelightError(error).message}`,
        ),
      );
    this.#restored.set(stream, done.plan.expected.streamLastSequence);
    return { stream, status: "restored", plan: done.plan, done: { ...done, outcome: { ...done.outcome, notes } } };
  }

  /** A plan has looked after the streams that get this one's messages, but not after one that came since. Throws PLAN_OUTDATED. */
  async #requireSameReceivers({ config, live, unfinished, append }: PlannedMerge): Promise<void> {
    const { name: stream } = config;
    if (!live || unfinished || this.#related.isAway(stream)) return;
    const namesIn = (streams: readonly StreamInfo[]): string[] =>
      receivingStreams(config, streams).map((one) => one.config.name);
    const receivers = namesIn((await this.#job.streamsNow()) ?? []);
    const planned = receivers.length > 0 ? [...namesIn(this.#target.streams), ...this.#target.missing] : [];
    const added = receivers.find((name) => !planned.includes(name) && !this.#ready.has(name));
    if (added === undefined) return;
    if (!append) await this.#shared.journal.withdraw(stream);
    const text = `stream "${added}" started receiving messages from "${stream}" after the plan was created; nothing was changed`;
    throw new RelightError("PLAN_OUTDATED", text, { context: { stream }, hint: outdatedSwapError(stream).hint });
  }

  /** None of them is worth a test of its own, but together they may fill a server. */
  async #proveRoomOfSmallOnes(work: readonly PlannedMerge[]): Promise<void> {
    const small = work.flatMap(({ live, unfinished, prepared: { plan } }) => {
      const bytes = plan.merge?.roomBytes ?? 0;
      return live && !unfinished && bytes < smallRoomBytes ? [{ info: live.info, bytes }] : [];
    });
    for (const same of Map.groupBy(small, ({ info }) => info.config.storage).values()) {
      const grows = same.reduce((sum, { bytes }) => sum + bytes, 0);
      if (same[0]) await verifyCapacity(this.#job.context, this.#shared, same[0].info, { grows, stages: 0 });
    }
  }

  /** Only now, when the streams before it have taken their room. A swap that has begun has to go on. */
  async #proveRoom({ live, merged, unfinished, work, prepared: { plan, target } }: PlannedMerge): Promise<void> {
    if (work !== "swap" || !live || unfinished || this.#related.isAway(plan.stream)) return;
    const room = roomForSwap(target.version, live.info, merged.description.facts);
    await verifyCapacity(this.#job.context, this.#shared, live.info, room).catch(async (error: unknown) => {
      await this.#shared.journal.withdraw(plan.stream);
      throw room.stages > 0 || target.clustered ? withAppendOffer(error, plan) : error;
    });
  }

  async #release(plan: RestorePlan): Promise<void> {
    const { context, session } = this.#job;
    const { stream } = plan;
    const { faults, notes } = await releaseHeld(context, session.api, stream);
    for (const text of notes) context.onEvent?.({ kind: "notice", stream, text });
    const [first] = faults;
    if (!first) return this.#job.settle({ stream, status: "skipped", plan });
    const message = faults.map(({ text }) => text).join("; ");
    this.#job.fail(
      stream,
      new RelightError("CONSUMERS_LEFT", message, { context: { stream }, hint: first.hint }),
      plan,
    );
  }

  async #append(planned: PlannedMerge, append: PlannedAppend): Promise<StreamRestoreResult> {
    await this.#requireSameReceivers(planned);
    const record = async (info: StreamInfo): Promise<readonly string[]> => {
      const notes: string[] = [];
      await this.#related.end(planned.config.name, async () => {
        notes.push(...(await this.#record({ ...planned, hasReceipts: true }, { info })));
      });
      return notes;
    };
    const shared = { ...this.#shared, account: this.#target.account, earlier: this.#appends, record };
    return appendToStream(this.#job, shared, planned, append);
  }

  async #reset(planned: PlannedMerge, move: ConsumerMove): Promise<StreamRestoreResult> {
    const { session, context } = this.#job;
    const { plan } = planned.prepared;
    const started = clockOf(context).now();
    const notes = await resetConsumer(context, session.api, planned.live?.info as StreamInfo, move).catch(
      (error: unknown) => {
        throw withSwapOffer(error, plan.stream, this.#job.choices);
      },
    );
    const info = await session.api.streamInfo(plan.stream);
    await this.#record(planned, { info });
    const outcome = { mismatches: [], consumers: [], arrived: 0, notes };
    const seconds = (clockOf(context).now() - started) / 1000;
    return { stream: plan.stream, status: "restored", plan, done: { plan, info, doubts: [], seconds, outcome } };
  }

  /** Records a merge, and with it what the receipts of appends say. Returns a note if those have to stay. */
  async #record(planned: PlannedMerge, done: MergeEnd): Promise<string[]> {
    const { session, context, log, options } = this.#job;
    const { name, retention = "limits" } = planned.config;
    const receipts = planned.hasReceipts ? await readReceipts(uncancelled(context), session, name) : undefined;
    const merged = mergedStream(planned, { ...done, appended: receipts?.appended }, this.#shared.journal);
    const ended = { plan: planned.prepared.plan, sources: planned.backups, returned: merged.returned };
    await this.#job.conclude(ended, merged);
    if (!receipts) return [];
    // Without a repository, the next merge looks for the appended messages themselves.
    const isNeedless = !options.repository && !options.recordIn && retention === "limits";
    if (!isNeedless && !(await log.settled())) return [keptReceiptsNote(name)];
    await removeReceipts(session, name);
    return [];
  }
}

/** Whether it changes the live stream without a swap. */
const isInPlace = ({ append, reset }: PlannedMerge): boolean => append !== undefined || reset !== undefined;

const hasWork = (one: PlannedMerge): boolean => one.work !== "none" || isInPlace(one);

/** `isOrdered`: the account's limits have given the streams an order already. */
const taskOf = ({ options }: RestoreJob, one: PlannedMerge, isOrdered: boolean): Task => ({
  ...streamTask(one.config),
  priority:
    (options.priority?.(one.prepared.source) ?? 0) + (one.live || isOrdered ? 0 : reservationPriority(one.config)),
  weight: weightOf(one),
});

async function byName(
  sources: readonly BackupSource[],
  fail: (stream: string, error: unknown) => void,
): Promise<Map<string, BackupSource[]>> {
  const named: (readonly [string, BackupSource])[] = [];
  for (const source of sources) {
    try {
      named.push([source.stream || (await source.describe()).config.name, source]);
    } catch (error) {
      fail(source.location, error);
    }
  }
  // A backup may have seen the temporary stream of a merge that was killed.
  const names = new Set(named.map(([name]) => name));
  const wanted = named.filter(([name]) => !names.has(originOf(name)?.stream ?? ""));
  return new Map(
    [...Map.groupBy(wanted, ([name]) => name)].map(([name, all]) => [name, all.map(([, source]) => source)]),
  );
}

function weightOf({ prepared: { facts, plan, target }, append, live }: PlannedMerge): number {
  if (append) return 1;
  // Tight streams fit only in their order.
  if (target.tight) return Number.POSITIVE_INFINITY;
  if (live && competesForStreams(target, plan.config)) return Number.POSITIVE_INFINITY;
  const isAlone = facts.decodedBytes > largeBytes || plan.route === "by-message" || plan.route === "through-mirror";
  return isAlone ? Number.POSITIVE_INFINITY : 1;
}

/** A swap that was killed before it blocked anybody, or after it opened the stream, leaves only its marks on consumers. */
const isOnlyHeld = ({ prepared, append, live }: PlannedMerge): boolean =>
  prepared.plan.action === "skip" && !append && live?.reported.some(({ config }) => isMarked(config)) === true;
