import {
  type Attempt,
  expiresQuickly,
  isCopy,
  isQueue,
  type Receipt,
  type StreamSpec,
  type StreamView,
  startSequence,
} from "../history.ts";
import { BacklogLedger } from "./backlog-ledger.ts";
import { JobLedger } from "./job-ledger.ts";

/** What is wrong, before the simulation adds the circumstances. */
export interface Finding {
  readonly invariant: 1 | 2 | 3 | 4 | 5 | 6 | 7;
  readonly code: string;
  readonly text: string;
}

/** What a command's plan has said about one stream. */
export interface Announcement {
  /** Live messages may go, as in a replacement. */
  readonly removesMessages: boolean;
  readonly changesSettings: boolean;
  /** How many messages return. Undefined if the plan has no such figure. */
  readonly returning?: number | undefined;
  /** It delivers an expired backlog. */
  readonly isDelivery?: boolean;
  /** The plan says that delayed messages will come early. */
  readonly mayComeEarly?: boolean;
  /** The result lists the period of the swap as unrecoverable. */
  readonly admitsLostPublishes?: boolean;
  /** By consumer: how many messages it may receive again. */
  readonly maxRepeats: ReadonlyMap<string, number>;
  /** By consumer: how many messages of its backlog it passes, because the operator has asked for its position at a time. */
  readonly maxSkipped?: ReadonlyMap<string, number>;
}

export const idsOf = (view: StreamView | undefined): number[] => view?.messages.map(({ id }) => id) ?? [];

export const listIds = (ids: readonly number[]): string =>
  `${ids.length} (${ids.slice(0, 6).join(" ")}${ids.length > 6 ? " ..." : ""})`;

function without(ids: Iterable<number>, others: Iterable<number>): number[] {
  const excluded = new Set(others);
  return [...new Set(ids)].filter((id) => !excluded.has(id));
}

/** Fewer may be only a warning, beside the alarm of another loss. */
const minPurgedJobs = 10;

function maxMessagesOf(config = "{}"): number {
  const limit = Number(JSON.parse(config).max_msgs);
  return limit > 0 ? limit : Number.POSITIVE_INFINITY;
}

/** What became of each message of one stream, from the application's records and reads of the server. */
export class StreamLedger {
  readonly spec: StreamSpec;
  readonly backlogs: BacklogLedger;
  view: StreamView | undefined;
  isReplacedSinceBackup = false;
  readonly #subjects = new Map<number, string>();
  readonly #backedUp = new Set<number>();
  /** The absent messages that nothing excuses. */
  readonly #absent = new Map<number, "lost">();
  /** The absent messages whose loss the status has reported. */
  readonly #reported = new Set<number>();
  readonly #acknowledged = new Map<string, Set<number>>();
  /** By consumer: the messages that a backup saw waiting for it. */
  readonly #awaited = new Map<string, Set<number>>();
  /** By consumer: the messages that a recovery must leave within its reach. */
  readonly #owed = new Map<string, Set<number>>();
  /** By consumer: the finished messages that a recovery has queued again, and that the consumer has not received since. */
  readonly #queuedRepeats = new Map<string, Set<number>>();
  /** By consumer: the present messages that it had left behind, and that only the rewind of a merge has queued. */
  readonly #rewoundOver = new Map<string, Set<number>>();
  /** By delivered message: the newest message that had been published by then. A limit removes it after that one. */
  readonly #appendedAfter = new Map<number, number>();
  /** The lost messages of an interest stream that no consumer needed, and that a restore therefore drops. */
  readonly #unneeded = new Set<number>();
  #unsavedLosses: number[] = [];
  #backedUpConfig: string | undefined;
  /** The last backup under each former name of the account stays restorable. */
  readonly #configsBeforeRename: (string | undefined)[] = [];
  /** What the backup at the end of a restore has stored. */
  #restoredConfig: string | undefined;
  /** The publishes during the current command. */
  #attempts: Attempt[] = [];
  #hasWorkers = false;
  readonly #jobs = new Map<string, JobLedger>();
  #declaredConfig: string | undefined;

  constructor(spec: StreamSpec) {
    this.spec = spec;
    this.backlogs = new BacklogLedger(spec);
  }

  /** How many messages the consumer has never acknowledged, and can no longer get. */
  countMissed(consumer: string): number {
    const isFiltered = this.spec.consumers.some(({ name, isFiltered }) => name === consumer && isFiltered);
    const matching = [...this.#subjects].filter(([, subject]) => !isFiltered || subject.includes(".even."));
    const reached = [...idsOf(this.view), ...setOf(this.#acknowledged, consumer)];
    return without(new Map(matching).keys(), reached).length;
  }

  /** The backed-up messages that are absent for this reason. */
  missing(reason: "lost"): number[] {
    return [...this.#absent].flatMap(([id, why]) => (why === reason && this.#backedUp.has(id) ? id : []));
  }

  /** The messages that the last accident took before any backup had them, if it took backed-up ones too. Returns each once. */
  takeUnsavedLosses(): number[] {
    return this.#unsavedLosses.splice(0).filter((id) => this.#absent.has(id));
  }

  published(subjects: ReadonlyMap<number, string>): void {
    for (const [id, subject] of subjects) this.#subjects.set(id, subject);
    const written = new Set(subjects.values());
    if (this.spec.kind === "kv") this.excuse((id) => written.has(this.#subjects.get(id) as string));
  }

  publishedDuringCommand(attempt: Attempt): void {
    this.#subjects.set(attempt.id, attempt.subject);
    this.#attempts.push(attempt);
    if (!attempt.isAcknowledged && !attempt.isPlain) return;
    for (const { name, policy, isFiltered } of this.spec.consumers) {
      const mayLeaveOut = policy === "last_per_subject" || policy === "by_start_sequence";
      const isMatch = !isFiltered || attempt.subject.includes(".even.");
      if (this.view?.consumers[name] && isMatch && !mayLeaveOut) setOf(this.#owed, name).add(attempt.id);
    }
  }

  jobsOf(consumer: string): JobLedger {
    const jobs = this.#jobs.get(consumer) ?? new JobLedger(consumer);
    this.#jobs.set(consumer, jobs);
    return jobs;
  }

  /** A pull without a receipt may still have moved the consumer. */
  pulledDuringCommand(consumer: string, receipt: Receipt | undefined): void {
    this.#hasWorkers = true;
    if (receipt) this.jobsOf(consumer).addReceipt(receipt);
  }

  judgeEarlyJobs(): Finding[] {
    return [...this.#jobs].flatMap(([name, jobs]): Finding[] => {
      const early = jobs.takeEarly();
      const text = `${name} gets postponed jobs early: ${listIds(early)}`;
      return early.length > 0 ? [{ invariant: 1, code: "early-job", text }] : [];
    });
  }

  acknowledged(consumer: string, ids: readonly number[]): void {
    this.backlogs.received(consumer, ids);
    for (const id of ids) {
      setOf(this.#acknowledged, consumer).add(id);
      setOf(this.#queuedRepeats, consumer).delete(id);
    }
  }

  /** The application has recreated a consumer, so no recovery has caused what it now repeats. */
  recreated(consumer: string): void {
    for (const id of this.view?.consumers[consumer]?.backlog ?? [])
      if (setOf(this.#acknowledged, consumer).has(id)) setOf(this.#queuedRepeats, consumer).add(id);
  }

  backedUp(): void {
    this.isReplacedSinceBackup = false;
    if (this.view) this.#restoredConfig = undefined;
    if (this.view) for (const jobs of this.#jobs.values()) jobs.backedUp();
    this.#backedUpConfig = this.view?.config ?? this.#backedUpConfig;
    for (const id of idsOf(this.view)) this.#backedUp.add(id);
    // A restart removes an in-memory consumer, and a backup without it has no position to restore.
    for (const { name, isInMemory } of this.spec.consumers)
      if (isInMemory && this.view && !this.view.consumers[name]) this.#awaited.delete(name);
    for (const [name, { backlog }] of Object.entries(this.view?.consumers ?? {}))
      this.#awaited.set(name, new Set([...this.#stillAwaited(name), ...backlog]));
  }

  accountRenamed(): void {
    this.#configsBeforeRename.push(this.#backedUpConfig, this.#restoredConfig);
  }

  /** A slow backup has committed these messages, which may be lost by now. */
  stored(ids: readonly number[]): void {
    for (const id of ids) this.#backedUp.add(id);
    this.#unsavedLosses = without(this.#unsavedLosses, ids);
  }

  /** A consumer that has passed a present message no longer awaits it, whatever made it pass. */
  #stillAwaited(consumer: string): number[] {
    const inFlight = this.view?.consumers[consumer]?.inFlight ?? [];
    return without(setOf(this.#awaited, consumer), without(idsOf(this.view), inFlight));
  }

  /** The only copies of these messages in the repository are gone. `intact`: the backup that is now the last one. */
  unbacked(isAffected: (id: number) => boolean, intact?: StreamView): void {
    this.#backedUpConfig = intact?.config ?? this.#backedUpConfig;
    for (const id of this.#backedUp) if (isAffected(id)) this.#backedUp.delete(id);
  }

  excuse(applies: (id: number) => boolean = () => true): void {
    for (const id of this.#absent.keys()) if (applies(id)) this.#absent.delete(id);
  }

  /** The operator has given up the absent messages. If a restore returns them, they need a new backup. */
  released(): void {
    this.unbacked((id) => this.#absent.has(id));
    this.excuse();
  }

  /** The status names this stream after a backup. */
  reported(): void {
    for (const id of this.#absent.keys()) this.#reported.add(id);
  }

  /** Without an audit event, a work queue's purge need not be noticed. Once it is a loss, a recovery owes its jobs. */
  reportedPurge(ids: readonly number[]): void {
    const finished = [...this.#acknowledged.values()].flatMap((acknowledged) => [...acknowledged]);
    const purged = without(ids, [...idsOf(this.view), ...finished]).filter((id) => this.#backedUp.has(id));
    if (this.spec.kind !== "workqueue" || purged.length < minPurgedJobs) return;
    for (const id of purged) this.#absent.set(id, "lost");
    this.reported();
  }

  /** Whether the status has named this stream for messages that are still missing. */
  get hasReportedLoss(): boolean {
    return this.missing("lost").some((id) => this.#reported.has(id));
  }

  /** The restart of a memory stream's server hides an accident, but only one that no backup has seen. */
  excuseUnreported(): void {
    this.excuse((id) => !this.#reported.has(id));
  }

  /** Takes a read after a step that ran no command. `isAccident`: messages that are gone now were lost. */
  observe(view: StreamView | undefined, isAccident: boolean): void {
    const hasLimits = this.spec.maxMessages !== undefined || expiresQuickly(this.spec);
    this.backlogs.observe(this.view, view, isAccident || !hasLimits || view?.created !== this.view?.created);
    const removed = without(idsOf(this.view), idsOf(view));
    if (isAccident && removed.some((id) => this.#backedUp.has(id)))
      this.#unsavedLosses = without(removed, this.#backedUp);
    for (const id of removed) {
      // A restart makes an interest stream remove the messages that no consumer needs.
      if (view && view.lastSequence >= (this.view?.lastSequence ?? 0) && this.#isConsumed(id)) continue;
      if (this.spec.kind === "interest" && this.#isConsumed(id)) this.#unneeded.add(id);
      // A replacement can bring back jobs that were finished once. Losing them again loses no work.
      if (this.spec.kind === "workqueue" && [...this.#acknowledged.values()].some((ids) => ids.has(id))) continue;
      // A copy gets its messages from its origin again, and a short max_age would have removed them anyway.
      if (isAccident && !isCopy(this.spec) && !expiresQuickly(this.spec)) this.#absent.set(id, "lost");
    }
    // An old disk returns messages that were removed on purpose. Only the next backup protects them again.
    for (const id of without(idsOf(view), [...idsOf(this.view), ...this.#absent.keys()])) this.#backedUp.delete(id);
    // A rollback takes delays back too.
    const isRolledBack = (view?.lastSequence ?? 0) < (this.view?.lastSequence ?? 0);
    for (const jobs of this.#jobs.values()) jobs.observe(isRolledBack ? undefined : view);
    this.#declaredConfig ??= view?.config;
    this.#accept(view);
  }

  #accept(view: StreamView | undefined): void {
    this.view = view;
    const present = idsOf(view);
    for (const id of present) {
      this.#absent.delete(id);
      this.#reported.delete(id);
    }
    this.excuse((id) => this.#isSuperseded(id, present));
    const rankOf = (id: number): number => (this.#appendedAfter.get(id) ?? id - 0.5) + 0.5;
    const byAge = (a: number, b: number): number => rankOf(b) - rankOf(a) || b - a;
    const newestFirst = [...present, ...this.missing("lost")].sort(byAge);
    const withoutRoom = new Set(newestFirst.slice(this.spec.maxMessages ?? Number.POSITIVE_INFINITY));
    this.excuse((id) => withoutRoom.has(id) && this.#absent.get(id) === "lost");
    // Limit 6: without the accident, the limit of today or of the last backup would have removed these by now.
    const limit = Math.min(maxMessagesOf(this.#backedUpConfig), maxMessagesOf(view?.config));
    const everStored = [...present, ...this.#absent.keys()].sort(byAge);
    const evictable = new Set(everStored.slice(limit));
    this.excuse((id) => evictable.has(id) && this.#absent.get(id) === "lost" && !this.#reported.has(id));
  }

  /** A bucket keeps one value of each key, so the return of a later value removes an earlier one. */
  #isSuperseded(id: number, present: readonly number[]): boolean {
    const isLaterValue = (other: number): boolean => other > id && this.#subjects.get(other) === this.#subjects.get(id);
    return this.spec.kind === "kv" && present.some(isLaterValue);
  }

  /** Takes a read after a command. `announcement` is undefined if its plan did not name this stream. */
  observeCommand(view: StreamView | undefined, announcement: Announcement | undefined): Finding[] {
    const findings = [...this.#judgeMessages(view, announcement), ...this.#judgeSettings(view, announcement)];
    if (announcement) findings.push(...this.#judgeConsumers(view, announcement));
    findings.push(...this.#settleJobs(view, announcement));
    if (announcement?.removesMessages) this.excuse();
    this.isReplacedSinceBackup ||= announcement?.removesMessages === true;
    if (announcement && view) this.excuse((id) => this.#unneeded.has(id));
    // Until a backup has the delivered copies, their loss only reopens the warning.
    const delivered = announcement?.isDelivery ? without(idsOf(view), idsOf(this.view)) : [];
    // The copies rank in the order in which they were appended, and before the next publish.
    const lastRank = Math.max(...this.#subjects.keys(), ...this.#appendedAfter.values());
    for (const [index, id] of delivered.entries()) {
      this.#backedUp.delete(id);
      this.#appendedAfter.set(id, lastRank + (index + 1) * 1e-6);
    }
    if (announcement && view) this.#restoredConfig = view.config;
    this.#attempts = [];
    this.#hasWorkers = false;
    if (announcement) this.backlogs.observe(this.view, view, true);
    this.#accept(view);
    return findings;
  }

  #settleJobs(view: StreamView | undefined, announcement: Announcement | undefined): Finding[] {
    // A replacement returns to the backup's positions, which may lie before a postponement.
    const isRewound = Boolean(announcement?.mayComeEarly || announcement?.removesMessages);
    // A job may have expired since the last read, and a restored one has no delay.
    const mayComeEarly = isRewound || (announcement !== undefined && expiresQuickly(this.spec));
    const received = [...this.#jobs.values()].flatMap((jobs) => jobs.receivedDuringCommand);
    for (const [name, jobs] of this.#jobs) {
      const finished = jobs.observeCommand(this.view, view, mayComeEarly);
      this.acknowledged(name, finished);
      // The plan could not count the jobs that were finished after it, and the next plan has not caused their repeat.
      const backlog = view?.consumers[name]?.backlog ?? [];
      for (const id of finished) if (backlog.includes(id)) setOf(this.#queuedRepeats, name).add(id);
    }
    // A queue's restored job can be finished and removed before the oracle has seen it.
    const isAwaited = (id: number): boolean =>
      [...this.#awaited].some(
        ([name, ids]) =>
          ids.has(id) && !setOf(this.#acknowledged, name).has(id) && !this.jobsOf(name).unconfirmed.has(id),
      );
    if (isQueue(this.spec)) this.excuse((id) => received.includes(id) && !isAwaited(id));
    return this.judgeEarlyJobs();
  }

  /** `present`: the stream's ids after the command. */
  *#judgePublishes(present: readonly number[], announcement: Announcement | undefined): Generator<Finding> {
    const findAbsent = (attempts: readonly Attempt[]): number[] =>
      without(
        attempts.map(({ id }) => id),
        present,
      ).filter((id) => !this.#isConsumed(id));
    const dropped = findAbsent(this.#attempts.filter(({ isAcknowledged }) => isAcknowledged));
    if (dropped.length > 0)
      yield { invariant: 1, code: "lost-publish", text: `acknowledged publishes are missing: ${listIds(dropped)}` };
    // Nothing can store the messages for a stream that does not exist.
    const unstored = this.view ? findAbsent(this.#attempts.filter(({ isPlain }) => isPlain)) : [];
    const code = announcement?.admitsLostPublishes ? "admitted-lost-publish" : "lost-plain-publish";
    if (unstored.length > 0) yield { invariant: 1, code, text: `plain publishes are missing: ${listIds(unstored)}` };
  }

  *#judgeMessages(view: StreamView | undefined, announcement: Announcement | undefined): Generator<Finding> {
    const { spec } = this;
    const [before, after] = [idsOf(this.view), idsOf(view)];
    const corrupt = view?.messages.filter(
      ({ id, subject, isCorrupt }) =>
        isCorrupt || (spec.kind !== "objects" && !isCopy(spec) && subject !== this.#subjects.get(id)),
    );
    if (corrupt?.length)
      yield { invariant: 1, code: "wrong-content", text: `wrong content in ${listIds(corrupt.map(({ id }) => id))}` };
    if (expiresQuickly(spec)) return;
    const removed = without(before, after).filter((id) => !this.#isSuperseded(id, after) && !this.#isConsumed(id));
    if (removed.length > 0 && !announcement?.removesMessages)
      yield {
        invariant: 1,
        code: spec.kind === "mirror" && !announcement ? "mirror-reset" : "removed-messages",
        text: `live messages were removed: ${listIds(removed)}`,
      };
    if (isCopy(spec)) return;
    yield* this.#judgePublishes(after, announcement);
    const added = without(after, [...before, ...this.#attempts.map(({ id }) => id)]);
    if (added.length > 0 && !announcement)
      yield { invariant: 1, code: "unplanned-change", text: `messages appeared without a plan: ${listIds(added)}` };
    const duplicates = (ids: readonly number[]): number => ids.length - new Set(ids).size;
    if (duplicates(after) > duplicates(before))
      yield { invariant: 1, code: "stored-twice", text: `${duplicates(after)} messages are stored twice` };
    const stated = announcement?.returning;
    if (stated !== undefined && spec.kind === "limits" && stated !== added.length)
      yield {
        invariant: 4,
        code: "wrong-count",
        text: `the plan restores ${stated} messages, but ${added.length} appeared`,
      };
  }

  /**
   * A queue removes finished messages in the background, so also during a command. An interest stream also removes
   * those that its consumers have passed without receiving them, such as the ones before a start sequence.
   */
  #isConsumed(id: number): boolean {
    const consumers = Object.entries(this.view?.consumers ?? {});
    if (!isQueue(this.spec)) return false;
    const isJustFinished = (name: string): boolean => this.jobsOf(name).receivedDuringCommand.includes(id);
    // The command has restored the consumers, and the oracle cannot tell what an interest stream then needed.
    if (consumers.length === 0)
      return this.spec.kind === "interest"
        ? this.#attempts.some((attempt) => attempt.id === id)
        : this.spec.consumers.some(({ name }) => isJustFinished(name));
    const hasAcknowledged = (name: string): boolean =>
      setOf(this.#acknowledged, name).has(id) || this.jobsOf(name).unconfirmed.has(id) || isJustFinished(name);
    const isNeeded = consumers.some(
      ([name, { backlog, inFlight }]) =>
        (backlog.includes(id) && !isJustFinished(name)) ||
        (!hasAcknowledged(name) &&
          ((inFlight.includes(id) && !this.#isBeforeStart(name, id)) || setOf(this.#owed, name).has(id))),
    );
    return !isNeeded && (this.spec.kind === "interest" || consumers.some(([name]) => hasAcknowledged(name)));
  }

  /** Such a message lies between the consumer's ack floor and its position without having been delivered. */
  #isBeforeStart(consumer: string, id: number): boolean {
    const hasStart = this.spec.consumers.some(
      ({ name, policy }) => name === consumer && policy === "by_start_sequence",
    );
    return (
      hasStart && (this.view?.messages ?? []).some((message) => message.id === id && message.sequence < startSequence)
    );
  }

  *#judgeSettings(view: StreamView | undefined, announcement: Announcement | undefined): Generator<Finding> {
    const before = this.view;
    if (before && !view) yield { invariant: 1, code: "removed-stream", text: "the stream was deleted" };
    if (!view || isCopy(this.spec)) return;
    // A missing stream returns as it was backed up, which may be with a lowered limit.
    const expected = before
      ? [before.config]
      : [this.#declaredConfig, this.#backedUpConfig, this.#restoredConfig, ...this.#configsBeforeRename];
    const isSameConfig = expected.includes(view.config);
    if (!isSameConfig && !announcement?.changesSettings)
      yield {
        invariant: 1,
        code: "changed-settings",
        text: `the settings changed from ${before?.config ?? this.#declaredConfig} to ${view.config}`,
      };
    const removed = Object.keys(before?.consumers ?? {}).filter((name) => !view.consumers[name]);
    if (removed.length > 0 && !announcement?.removesMessages)
      yield { invariant: 1, code: "removed-consumer", text: `consumers were deleted: ${removed.join(", ")}` };
    // The application sets no `max_expires`. A swap uses it to refuse pulls.
    const held = Object.entries(view.consumers).filter(([, { config }]) => config.includes('"max_expires"'));
    for (const [name] of held) yield { invariant: 1, code: "stream-closed", text: `${name} still refuses pulls` };
    if (announcement || expiresQuickly(this.spec) || this.#attempts.length > 0 || this.#hasWorkers) return;
    // After a restore, each replica reports its own creation time, and a busy cluster can elect another leader.
    const fingerprint = (of: StreamView | undefined): string =>
      JSON.stringify([this.spec.isReplicated || of?.created, of?.lastSequence, of?.consumers], ownFields);
    if (fingerprint(before) !== fingerprint(view))
      yield {
        invariant: 1,
        code: "unplanned-change",
        text: `changed without a plan from ${fingerprint(before)} to ${fingerprint(view)}`,
      };
  }

  *#judgeConsumers(view: StreamView | undefined, announcement: Announcement): Generator<Finding> {
    const { maxRepeats, removesMessages } = announcement;
    const returned = without(idsOf(view), idsOf(this.view));
    for (const [name, { backlog }] of Object.entries(view?.consumers ?? {})) {
      const earlierBacklog = this.view?.consumers[name]?.backlog ?? [];
      const awaited = setOf(this.#awaited, name);
      // A replacement returns to the backup's positions, so only what a backup saw waiting is owed then.
      const stillOwed = removesMessages ? earlierBacklog.filter((id) => awaited.has(id)) : earlierBacklog;
      for (const id of [...stillOwed, ...returned.filter((one) => awaited.has(one))]) setOf(this.#owed, name).add(id);
      this.#followRewind(name, backlog, returned.length > 0, announcement);
      // A repeat counts against the plan that has caused it, also if an accident has interrupted it since.
      const queued = setOf(this.#queuedRepeats, name);
      const added = without([...backlog, ...this.jobsOf(name).receivedDuringCommand], [...earlierBacklog, ...queued]);
      const repeats = added.filter((id) => setOf(this.#acknowledged, name).has(id));
      const bound = maxRepeats.get(name) ?? Number.POSITIVE_INFINITY;
      // A plan can also announce the repeats that a rollback has caused.
      const waiting = without(backlog, queued).filter((id) => setOf(this.#acknowledged, name).has(id));
      for (const id of waiting.length <= bound ? waiting : repeats) queued.add(id);
      if (repeats.length > bound)
        yield {
          invariant: 4,
          code: "too-many-repeats",
          text: `${name} gets finished messages again: ${listIds(repeats)}, but the plan allows ${bound}`,
        };
    }
  }

  /**
   * A merge can rewind a consumer over messages before its start. An undo to the consumer's position at a time passes them
   * again, which skips no work if its plan has counted them. Any other skipped message stays owed.
   */
  #followRewind(name: string, backlog: readonly number[], hasRestored: boolean, { maxSkipped }: Announcement): void {
    const before = this.view?.consumers[name];
    if (!before) return;
    const rewoundOver = setOf(this.#rewoundOver, name);
    const passed = without(before.backlog, backlog).filter((id) => rewoundOver.has(id));
    if (passed.length <= (maxSkipped?.get(name) ?? 0)) for (const id of passed) setOf(this.#owed, name).delete(id);
    if (!hasRestored) return;
    const needed = [...before.backlog, ...before.inFlight, ...setOf(this.#awaited, name), ...setOf(this.#owed, name)];
    for (const id of without(idsOf(this.view), needed)) if (backlog.includes(id)) rewoundOver.add(id);
  }

  /** The present messages that a recovery owes to a consumer, and that are out of its reach. */
  skipped(name: string): number[] {
    const consumer = this.view?.consumers[name];
    if (!consumer) return [];
    const finished = [...setOf(this.#acknowledged, name), ...this.jobsOf(name).unconfirmed];
    const reachable = [...consumer.backlog, ...consumer.inFlight, ...finished];
    const present = new Set(idsOf(this.view));
    return without(this.#owed.get(name) ?? [], reachable).filter((id) => present.has(id));
  }

  /** Call this when the operator has run every command that was printed. */
  judgeSkipped(): Finding[] {
    const findings: Finding[] = [];
    for (const name of this.#owed.keys()) {
      const skipped = this.skipped(name);
      if (skipped.length > 0)
        findings.push({ invariant: 1, code: "skipped-messages", text: `${name} will never get ${listIds(skipped)}` });
    }
    this.#owed.clear();
    return findings;
  }
}

/** Some servers give a consumer a new creation time after an election. */
const ownFields = (key: string, value: unknown): unknown => (key === "created" ? undefined : value);

function setOf(sets: Map<string, Set<number>>, name: string): Set<number> {
  const set = sets.get(name) ?? new Set();
  sets.set(name, set);
  return set;
}
