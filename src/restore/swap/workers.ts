import { ignoring, isRelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { gotNoAnswer, hasErrCode } from "../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { ConsumerConfig, ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import {
  hasLostMark,
  held,
  isHeld,
  isKeptConsumer,
  isMarked,
  markedAgain,
  takingPulls,
  withoutHold,
} from "../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf, type EventContext, uncancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type Patience, retry, until } from "../../system/until.ts";
import { spanText } from "../../time/duration.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import { type Fault, type Findings, joinFindings } from "../plan/fault.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import {
  canBeKept,
  consumersInUse,
  isListening,
  isReader,
  isShortLived,
  thresholdLimit,
  withWorkers,
} from "../plan/workers-in-use.ts";
import { areBack, classifyWorkers, isAwaited, type SeenWorkers } from "./classify-workers.ts";
import { keptMs } from "./keep-at-origins.ts";

const concurrency = 16;
const maxRounds = 3;
/** A hold that takes longer than this is announced. */
const quickly: Patience = { withinMs: 1_000, everyMs: 50 };

/** By stream and consumer. One swap may take a stream away, and a later one over the same connection bring it back. */
const activityByConnection = new WeakMap<JetStreamApi, Map<string, Map<string, SeenWorkers>>>();

const unseen = { pullsBefore: 0, cutOff: 0, pullsAfter: 0, isActive: false, isPaused: false };

async function update(api: JetStreamApi, { stream_name, name }: ConsumerInfo, config: ConsumerConfig): Promise<void> {
  const action = isAtLeast(api.hostVersion, 2, 10) ? "update" : undefined;
  await api.request(`CONSUMER.CREATE.${stream_name}.${name}`, { stream_name, config, action });
}

/**
 * Protects a stream's workers, the clients of its consumers, during a swap.
 *
 * Some clients stop for good if their consumer is deleted under a pending pull request. {@link hold} therefore makes
 * the consumers reject new pulls, and drains the pending ones. It also raises a short `inactive_threshold`, so that the
 * consumer is kept until its worker returns. {@link release} undoes the hold, and {@link watch} reports whether the
 * workers have resumed.
 */
export class Workers {
  readonly #context: EventContext<StreamRestoreEvent>;
  readonly #api: JetStreamApi;
  readonly #stream: string;
  /** The consumers that had a worker. */
  readonly #activity: Map<string, SeenWorkers>;
  /** The consumers that were held without a wait for their pulls. */
  readonly #hurried = new Set<string>();
  /** How each consumer that this run has held gets its marks back. */
  readonly #marks = new Map<string, (config: ConsumerConfig) => ConsumerConfig>();
  #mayBeHeld = false;
  readonly #faults: Fault[] = [];
  /** The deliveries of each consumer when it was released, or at the first look after that. */
  #released = new Map<string, number>();
  /** The consumers at which no worker at all has shown since then. */
  readonly #idle = new Map<string, ConsumerInfo>();

  constructor(context: EventContext<StreamRestoreEvent>, api: JetStreamApi, stream: string) {
    this.#context = context;
    this.#api = api;
    this.#stream = stream;
    this.#activity = new Map(activityByConnection.get(api)?.get(stream));
  }

  /** An earlier run, or a backup that was made during one, may have left consumers held. */
  expectHeld(): void {
    this.#mayBeHeld = true;
  }

  /**
   * Call it before the stream is blocked, because a pull can wait for long. A consumer that cannot be held and kept is
   * skipped. Returns whether it had to do anything. Throws CANCELLED.
   */
  async hold(context: Context, patience: Patience, config: StreamConfig): Promise<boolean> {
    const tried = new Set<string>();
    // Workers may start while it waits for the pulls of others.
    for (let round = 0; round < maxRounds; round++)
      if (!(await this.#holdMore(context, patience, config, tried))) break;
    return tried.size > 0;
  }

  async #holdMore(context: Context, patience: Patience, config: StreamConfig, tried: Set<string>) {
    const api = this.#api;
    const all = await this.list();
    const now = clockOf(this.#context).now();
    const used = new Set(withWorkers(all, now));
    for (const consumer of all)
      if (used.has(consumer.name)) this.#notePulls(consumer.name, consumer.push_bound ? 1 : consumer.num_waiting);
    const keptNs = Math.min(keptMs * 1e6, thresholdLimit(config));
    const inUse = consumersInUse(all, now).filter(
      (consumer) => !tried.has(consumer.name) && canBeKept(consumer, config),
    );
    if (inUse.length === 0) return false;
    for (const { name } of inUse) {
      tried.add(name);
      if (patience.withinMs === 0) this.#hurried.add(name);
    }
    this.#mayBeHeld = true;
    let waiting: ConsumerInfo[] = [];
    await inParallel(inUse, concurrency, async (consumer) => {
      this.#marks.set(consumer.name, (now) => markedAgain(now, consumer.config, keptNs));
      if (!(await update(api, consumer, held(consumer.config, keptNs)).then(() => true, ignoring()))) return;
      const now = await this.#fetchConsumer(consumer.name);
      if (now?.num_waiting === 0) return;
      waiting.push(consumer);
      // A worker under load may have been between two pulls when the consumers were listed.
      this.#notePulls(consumer.name, now?.num_waiting ?? 0);
      // A leader that steps down ends its pulls with an answer that no client takes as final.
      if (now?.cluster?.replicas?.length)
        await api.request(`CONSUMER.LEADER.STEPDOWN.${this.#stream}.${consumer.name}`).catch(ignoring());
    });
    const haveEnded = async (): Promise<boolean> => {
      const now = await Promise.all(waiting.map(({ name }) => this.#fetchConsumer(name)));
      // A controller may have ended the hold, and then the pulls never end.
      waiting = waiting.filter((_, at) => now[at] === undefined || (now[at].num_waiting > 0 && isHeld(now[at].config)));
      return waiting.length === 0;
    };
    if ((await until(context, quickly, haveEnded)) || patience.withinMs === 0) return true;
    const wait = `waiting up to ${patience.withinMs / 1000} s for pull requests`;
    this.#notify(`${wait} on ${formatConsumerNames(waiting)} to finish`, `${wait} to finish`);
    if (!(await until(context, patience, haveEnded)))
      this.#notify(`pull requests on ${formatConsumerNames(waiting)} are still pending and will be interrupted`);
    return true;
  }

  /** The consumers, unless no worker was seen. */
  async listIfUsed(): Promise<readonly ConsumerInfo[]> {
    return this.#activity.size > 0 || this.#mayBeHeld ? await this.list() : [];
  }

  /**
   * Counts the pulls that a deletion cuts off, from the last look before it. The end of the hold proves nothing: a held
   * consumer still takes a pull that has no expiry.
   */
  noteDeletion(all: readonly ConsumerInfo[]): void {
    for (const { name, num_waiting, config } of all.filter(
      (consumer) => isReader(consumer) && consumer.num_waiting > 0,
    )) {
      this.#notePulls(name, num_waiting);
      // Without a full hold these are ordinary pulls, which had no time to end.
      if (isHeld(config) && !this.#hurried.has(name))
        this.#note(name, ({ cutOff }) => ({ cutOff: Math.max(cutOff, num_waiting) }));
    }
    const streams = activityByConnection.get(this.#api) ?? new Map();
    activityByConnection.set(this.#api, streams.set(this.#stream, this.#activity));
  }

  /**
   * Lets the consumers take pulls again. Call it before the stream is opened, so that no kill leaves an open stream with
   * held consumers. `endsKeeping`: one that is only kept gets its own settings without a worker. Throws what the API throws.
   */
  async release({ endsKeeping = false } = {}): Promise<void> {
    if (!this.#mayBeHeld) return;
    const ask = (): ReturnType<JetStreamApi["consumers"]> => this.#api.consumers(this.#stream);
    const { consumers } = await until(
      uncancelled(this.#context),
      timings.election,
      ask,
      ({ missing }) => missing.length === 0,
    );
    this.#released = new Map(consumers.map(({ name, delivered }) => [name, delivered.consumer_seq]));
    const all = consumers.map((consumer) => ({
      ...consumer,
      config: this.#marks.get(consumer.name)?.(consumer.config) ?? consumer.config,
    }));
    for (const consumer of all) if (hasLostMark(consumer.config)) this.#faults.push(stillHeld(consumer));
    const marked = all.filter(({ config }) => isMarked(config));
    await inParallel(marked, concurrency, async (consumer) => {
      if (endsKeeping && !isHeld(consumer.config))
        return await this.#restoreConfig(consumer, withoutHold(consumer.config));
      this.#note(consumer.name);
      await this.#restoreConfig(
        consumer,
        isShortLived(consumer) ? takingPulls(consumer.config) : withoutHold(consumer.config),
      );
    });
  }

  /**
   * Begins to watch the open stream until its workers are back. Undefined if there is nothing to find. `isBrief`: it waits
   * only for the workers of consumers that would expire, which get their own `inactive_threshold` back then.
   */
  watch({ isBrief = false } = {}): WorkerWatch | undefined {
    activityByConnection.get(this.#api)?.delete(this.#stream);
    const seen = this.#activity;
    if (seen.size === 0 && this.#faults.length === 0) return undefined;
    const context = uncancelled(this.#context);
    const end = clockOf(context).monotonic() + timings.workersReturn.withinMs;
    const leftMs = (): number => end - clockOf(context).monotonic();
    let isStopped = false;
    const expiring = (): readonly ConsumerInfo[] => [...this.#idle.values()].filter(isShortLived);
    const awaited = (): readonly SeenWorkers[] => {
      if (isStopped || this.#context.signal?.aborted || this.#api.connection.isClosed()) return [];
      const kept = new Set(expiring().map(({ name }) => name));
      return [...seen.values()].filter((consumer) => kept.has(consumer.name) || (!isBrief && isAwaited(consumer)));
    };
    const look = (): Promise<void> => this.#poll();
    const initialWait = until(context, timings.clientsReturn, look, () => [...seen.values()].every(areBack));
    const find = async (): Promise<Findings> => {
      await initialWait;
      const isOver = (): boolean => awaited().length === 0;
      if (!isOver()) await until(context, { ...timings.workersReturn, withinMs: leftMs() }, look, isOver);
      const isTimeUp = leftMs() <= 0;
      const kept = new Set(expiring().map(({ name }) => name));
      const judged = [...seen.values()].filter((consumer) => !kept.has(consumer.name) || isAwaited(consumer));
      const faults = expiring().map(stillKept);
      return joinFindings([{ faults: this.#faults }, classifyWorkers(judged, { isTimeUp }), { faults }]);
    };
    return {
      findings: find(),
      status: `online. Waiting up to ${timings.workersReturn.withinMs / 1000} s for clients (safe to interrupt)`,
      waitsFor: async () => {
        await initialWait;
        if (awaited().length === 0 || leftMs() <= 0) return undefined;
        const what = `Waiting up to ${Math.ceil(leftMs() / 1000)} s for clients of ${formatConsumerNames(awaited())} to resume`;
        return `the stream is back online. ${what}. It is safe to interrupt this wait`;
      },
      stop: () => {
        isStopped = true;
      },
    };
  }

  /** A brief {@link watch} to its end, for a swap that has not gone through. Never throws. */
  async watchBriefly(): Promise<Findings> {
    const watch = this.watch({ isBrief: true });
    const text = await watch?.waitsFor();
    if (text) this.#notify(text);
    return (await watch?.findings) ?? joinFindings([]);
  }

  async #poll(): Promise<void> {
    const listed = await this.#api.consumers(this.#stream).catch(() => undefined);
    if (!listed) return;
    const names = new Set([...listed.consumers.map(({ name }) => name), ...listed.missing]);
    // A client may delete its consumer at any time.
    for (const name of this.#activity.keys())
      if (!names.has(name) && this.#activity.delete(name)) this.#idle.delete(name);
    for (const consumer of listed.consumers) if (this.#activity.has(consumer.name)) await this.#noteReturn(consumer);
  }

  /** The first worker that shows ends the keeping. */
  async #noteReturn(consumer: ConsumerInfo): Promise<void> {
    const { name, num_waiting, delivered, config } = consumer;
    const before = this.#released.get(name) ?? delivered.consumer_seq;
    this.#released.set(name, before);
    const wasActive = this.#activity.get(name)?.isActive;
    const isActive = wasActive || isListening(consumer) || delivered.consumer_seq > before;
    const isPaused = consumer.paused === true;
    this.#note(name, ({ pullsAfter }) => ({ pullsAfter: Math.max(pullsAfter, num_waiting), isActive, isPaused }));
    if (isActive) this.#idle.delete(name);
    else this.#idle.set(name, consumer);
    // The stream is no longer locked, so a hold may be that of another swap.
    if (isActive && !wasActive && isKeptConsumer(config) && !isHeld(config))
      await this.#restoreConfig(consumer, withoutHold(config)).catch(() => {});
  }

  #notePulls(name: string, pulls: number): void {
    this.#note(name, ({ pullsBefore }) => ({ pullsBefore: Math.max(pullsBefore, pulls) }));
  }

  #note(name: string, change?: (seen: SeenWorkers) => Partial<SeenWorkers>): void {
    const seen = this.#activity.get(name) ?? { name, ...unseen };
    this.#activity.set(name, { ...seen, ...change?.(seen) });
  }

  /** Throws TIMEOUT. */
  async #restoreConfig(consumer: ConsumerInfo, config: ConsumerConfig): Promise<void> {
    const setting = (): Promise<void> => update(this.#api, consumer, config);
    await retry(uncancelled(this.#context), timings.election, setting, gotNoAnswer).catch((error: unknown) => {
      if (!isRelightError(error, "API_ERROR", "PERMISSION_DENIED")) throw error;
      this.#faults.push({
        text: `failed to restore the original configuration of consumer "${consumer.name}" after the stream was rebuilt: ${error.message}`,
        hint: "Reapply the original settings, which are listed in the consumer's description.",
      });
    });
  }

  #notify(text: string, status?: string): void {
    this.#context.onEvent?.({ kind: "notice", stream: this.#stream, text, ...(status && { status }) });
  }

  /** The consumers that answer. */
  async list(): Promise<readonly ConsumerInfo[]> {
    return (await this.#api.consumers(this.#stream).catch(ignoring()))?.consumers ?? [];
  }

  /** Undefined if it does not answer. One that is gone has no pulls. */
  #fetchConsumer(name: string): Promise<Pick<ConsumerInfo, "num_waiting" | "config" | "cluster"> | undefined> {
    const asked = this.#api.request<ConsumerInfo>(`CONSUMER.INFO.${this.#stream}.${name}`, undefined, {
      timeoutMs: 1_000,
    });
    const isGone = hasErrCode(ApiErrorCode.consumerNotFound, ApiErrorCode.streamNotFound);
    return asked.catch((error: unknown) => (isGone(error) ? { num_waiting: 0, config: {} } : undefined));
  }
}

/** A killed run has held it, and somebody has overwritten its description since. */
const stillHeld = ({ stream_name: stream, name }: ConsumerInfo): Fault => ({
  text: `consumer "${name}" rejects all pull requests because an interrupted restore left max_expires set to 1 ms`,
  hint: `Restore the consumer's original max_expires and inactive_threshold: ${shellCommand`nats consumer edit ${stream} ${name} --interactive`}`,
});

function stillKept({ stream_name: stream, name, config }: ConsumerInfo): Fault {
  const lasts = spanText(Number(config.inactive_threshold) / 1e6);
  return {
    text: `no client activity detected on consumer "${name}"; the server will delete it after ${lasts} of inactivity`,
    hint: isKeptConsumer(config)
      ? `Make sure the consumer's client is running. If the client needs the original consumer configuration to start, run: ${shellCommand`relight undo ${stream} --cancel`}`
      : "Restart the consumer's client.",
  };
}

/** Ends the hold that a killed swap has left on a stream's consumers. Throws what the API throws. */
export async function releaseHeld(
  context: EventContext<StreamRestoreEvent>,
  api: JetStreamApi,
  stream: string,
  options: { readonly endsKeeping?: boolean } = {},
): Promise<Findings> {
  const workers = new Workers(context, api, stream);
  workers.expectHeld();
  await workers.release(options);
  return await workers.watchBriefly();
}
