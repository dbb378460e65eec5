import { asRelightError, isRelightError } from "../../../errors.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import { pause } from "../../../system/until.ts";
import { countText, nameList } from "../../../text/text.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import type { Fault, Findings } from "../../plan/fault.ts";
import { replicaLag } from "../../plan/replicas-behind.ts";
import type { WorkerWatch } from "../../plan/worker-watch.ts";
import { awaitsSnapshotFault, needsStepDownFault, replicasFault } from "./classify-positions.ts";
import { type PositionRisks, persistPositions } from "./persist-positions.ts";
import { mayProbeReplicas, probeReplica } from "./probe-replicas.ts";

/** A wait that ends sooner needs no progress message. */
const quietMs = 1_000;
/** The cluster picks the probed replica at random, so some probes hit one that is already verified. */
const probesPerReplica = 4;
const unconfirmed = "the replicas have not confirmed that they have all messages";

/** What a stream needs to survive the loss of a server. Times are by the monotonic clock. */
export interface Exposure {
  /** The stream as it was opened. */
  readonly info: StreamInfo;
  readonly openedAt: number;
  /** Undefined if the positions could not be examined. */
  readonly positions: PositionRisks | undefined;
}

/**
 * Waits until a restored stream survives the loss of any one server: every replica has its messages, and every consumer's
 * Raft group has its position. It starts when `findings` is first read, and reports a fault if it gives up or is stopped.
 *
 * A leader calls a follower "current" once it has the Raft log. The restored messages are not in that log. The follower
 * requests them separately, and shows a lag only from then on. Its first request is often lost, and it repeats that after
 * 5 s. So "current" counts only after that time, or once the follower's own store has shown the last message.
 */
export class DurabilityWatch implements WorkerWatch {
  readonly #api: JetStreamApi;
  readonly #exposure: Exposure;
  readonly #context: Context;
  readonly #stopped = new AbortController();
  #findings: Promise<Findings> | undefined;
  /** The last sequence that each probed replica has shown. */
  readonly #probed = new Map<string, number>();
  /** Probes load the meta group, so they start only when the command has nothing else to wait for. */
  #isAwaited = false;
  #canProbe: boolean;
  /** Why the replicas cannot be relied on. Undefined once they can. */
  #replicaRisk: string | undefined = unconfirmed;
  #positions: PositionRisks | undefined;
  #snapshotDueAt: number;
  #lagText = "";
  #hasEnded = false;

  constructor({ clock }: Context, api: JetStreamApi, exposure: Exposure) {
    this.#api = api;
    this.#exposure = exposure;
    this.#context = { clock, signal: this.#stopped.signal };
    this.#canProbe = mayProbeReplicas(exposure.info.config);
    this.#positions = exposure.positions;
    this.#snapshotDueAt = this.#now + timings.consumerSnapshot.withinMs;
  }

  /** What is at risk if the wait ends now. */
  get risks(): readonly Fault[] {
    const stream = this.#exposure.info.config.name;
    const { awaitingSnapshot = [], needingStepDown } = this.#positions ?? {};
    return [
      ...(this.#replicaRisk === undefined ? [] : [replicasFault(stream, this.#replicaRisk)]),
      ...(awaitingSnapshot.length > 0 ? [awaitsSnapshotFault(awaitingSnapshot)] : []),
      ...(needingStepDown?.length === 0 ? [] : [needsStepDownFault(stream, needingStepDown)]),
    ];
  }

  get findings(): Promise<Findings> {
    this.#findings ??= this.#run();
    return this.#findings;
  }

  async waitsFor(): Promise<string | undefined> {
    this.#isAwaited = true;
    const { findings } = this;
    if (this.#hasEnded) return undefined;
    if (this.#replicaRisk !== undefined) await Promise.race([findings, pause(this.#context, quietMs).catch(() => {})]);
    return this.progress();
  }

  progress(): string | undefined {
    if (this.#hasEnded) return undefined;
    const { awaitingSnapshot = [] } = this.#positions ?? {};
    if (awaitingSnapshot.length === 0) return `waiting for replicas to catch up${this.#lagText}`;
    const seconds = countText(Math.max(1, Math.ceil((this.#snapshotDueAt - this.#now) / 1000)), "second");
    return `waiting up to ${seconds} for the cluster to persist the position of ${formatConsumerNames(awaitingSnapshot)}`;
  }

  stop(): void {
    this.#stopped.abort();
  }

  get #now(): number {
    return clockOf(this.#context).monotonic();
  }

  async #run(): Promise<Findings> {
    const lost: Fault[] = [];
    try {
      await this.#awaitReplicas();
      await this.#awaitPositions(lost);
    } catch (error) {
      // `risks` says what is left, whatever has ended the wait.
      const reason = this.#stopped.signal.aborted ? "the wait was cancelled" : asRelightError(error).message;
      if (this.#replicaRisk !== undefined) this.#replicaRisk += ` (${reason})`;
    }
    this.#hasEnded = true;
    // This also ends the pause in `waitsFor`.
    this.stop();
    return { faults: [...lost, ...this.risks], notes: [] };
  }

  /** Gives up on replicas that are offline, or that make no progress. */
  async #awaitReplicas(): Promise<void> {
    const { info, openedAt } = this.#exposure;
    const { withinMs: stallMs, everyMs, longestPauseMs } = timings.catchUpStall;
    // Under constant load a lag may keep rising and falling, so the total is limited too: by the size, at 1 MB a second.
    const deadline = this.#now + 600_000 + info.state.bytes / 1_000;
    let progressAt = Math.max(openedAt, this.#now - stallMs / 2);
    let lastLag = 0;
    for (let pauseMs: number = everyMs; ; pauseMs = Math.min(2 * pauseMs, longestPauseMs)) {
      const { risk, lag = lastLag, isHopeless } = await this.#checkReplicas();
      this.#replicaRisk = risk;
      this.#lagText = lag > 0 ? ` (${countText(lag, "message")} behind)` : "";
      if (lag < lastLag) progressAt = this.#now;
      lastLag = lag;
      if (risk === undefined || isHopeless || this.#now > Math.min(progressAt + stallMs, deadline)) return;
      const blindMs = this.#blindUntil - this.#now;
      await pause(this.#context, blindMs > 0 ? Math.min(pauseMs, blindMs) : pauseMs);
    }
  }

  /** Until then, the leader may call a follower current that has no messages. */
  get #blindUntil(): number {
    const { info, openedAt } = this.#exposure;
    return info.state.last_seq === 0 ? openedAt : openedAt + timings.catchUpStart.withinMs;
  }

  async #checkReplicas(): Promise<{ readonly risk?: string; readonly lag?: number; readonly isHopeless?: boolean }> {
    const { config, state } = this.#exposure.info;
    const isBlind = this.#now < this.#blindUntil;
    if (isBlind && !(this.#isAwaited && this.#canProbe)) return { risk: unconfirmed };
    try {
      const info = await this.#api.streamInfo(config.name);
      const { consumers } = await this.#api.consumers(config.name);
      const followers = info.cluster?.replicas ?? [];
      if (!info.cluster?.leader) return { risk: "the stream has no leader" };
      if (followers.length + 1 < (info.config.num_replicas ?? 1)) return { risk: "the stream lacks replicas" };
      const { text, worthWaiting } = replicaLag(info, consumers);
      const lag = followers.reduce((sum, follower) => sum + (follower.active > 0 ? (follower.lag ?? 0) : 0), 0);
      if (text !== undefined) return { risk: text, lag, isHopeless: !worthWaiting };

      // A replica that was seen behind must show the messages, however late it is.
      const unproven = (): string[] =>
        followers
          .map(({ name }) => name)
          .filter((name) => (this.#probed.get(name) ?? (isBlind ? -1 : state.last_seq)) < state.last_seq);
      for (
        let left = probesPerReplica * followers.length;
        left > 0 && this.#canProbe && unproven().length > 0;
        left--
      ) {
        const probe = await probeReplica(this.#context, this.#api, info.config);
        if (probe) this.#probed.set(probe.server, probe.lastSequence);
        else this.#stopProbing();
      }
      const late = unproven();
      return late.length === 0
        ? { lag }
        : { risk: `the replicas on ${nameList(late)} have not confirmed all messages`, lag };
    } catch (error) {
      const isFinal = isRelightError(error, "PERMISSION_DENIED") || this.#api.connection.isClosed();
      return { risk: `cannot check the replicas: ${asRelightError(error).message}`, isHopeless: isFinal };
    }
  }

  #stopProbing(): void {
    this.#canProbe = false;
    this.#probed.clear();
  }

  /** Adds the positions that a leader change has lost to `lost`. */
  async #awaitPositions(lost: Fault[]): Promise<void> {
    // No snapshot helps a replica that is not there, and a leader without the messages would deliver nothing.
    if (this.#replicaRisk !== undefined) return;
    const persist = async (only: ReadonlySet<string> | undefined, mayStepDown: boolean): Promise<PositionRisks> =>
      await persistPositions(this.#context, this.#api, this.#exposure.info.config, { only, mayStepDown });
    const namesOf = (consumers: PositionRisks["awaitingSnapshot"]): Set<string> =>
      new Set(consumers.map(({ name }) => name));

    let positions = this.#positions;
    if (positions?.needingStepDown.length !== 0) {
      const retried = await persist(positions && namesOf(positions.needingStepDown), true);
      lost.push(...retried.faults);
      if (retried.awaitingSnapshot.length > 0) this.#snapshotDueAt = this.#now + timings.consumerSnapshot.withinMs;
      positions = {
        ...retried,
        awaitingSnapshot: [...(positions?.awaitingSnapshot ?? []), ...retried.awaitingSnapshot],
      };
      this.#positions = positions;
    }
    while (positions.awaitingSnapshot.length > 0 && this.#now < this.#snapshotDueAt) {
      await pause(this.#context, Math.min(timings.consumerSnapshot.everyMs, this.#snapshotDueAt - this.#now));
      // A consumer may have been deleted, or may have finished its pending messages.
      const retried: PositionRisks | undefined = await persist(namesOf(positions.awaitingSnapshot), false).catch(
        (error: unknown) => {
          if (this.#api.connection.isClosed()) throw error;
          return undefined;
        },
      );
      if (!retried) continue;
      positions = { ...positions, awaitingSnapshot: [...retried.awaitingSnapshot, ...retried.needingStepDown] };
      this.#positions = positions;
    }
    this.#positions = { ...positions, awaitingSnapshot: [] };
  }
}
