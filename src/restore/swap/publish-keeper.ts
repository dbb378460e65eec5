import { ignoring } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { averageMessageBytes } from "../../jetstream/capture/answer-budget.ts";
import type { CaptureSink } from "../../jetstream/capture/capture-sink.ts";
import { captureStream } from "../../jetstream/capture/capture-stream.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { pause, until } from "../../system/until.ts";
import { countText } from "../../text/text.ts";
import type { DataGap } from "../plan/loss-report.ts";
import { planPlainPublishes, remoteReason, subjectAccessOf, swapGap } from "../plan/plain-publishes.ts";
import { fetchLeaderInfo } from "./leader-info.ts";
import { hasDistinctMessages, missedPublishes, publishIdentity, type StoredPeriod } from "./missed-publishes.ts";
import { PublishListener } from "./publish-listener.ts";
import type { ServerSteps } from "./server-steps.ts";
import { storePublishes } from "./store-publishes.ts";
import { stillChanging } from "./swap-errors.ts";
import { allOf, hasDeleted, since } from "./swap-facts.ts";
import type { BlockListener } from "./swap-job.ts";

export interface KeptPublishes {
  /** The stream afterwards, if storing the publishes has updated it. */
  readonly info?: StreamInfo | undefined;
  readonly notes: readonly string[];
  /** Empty only if the listener heard the whole period, and the stream has confirmed every plain publish. */
  readonly gaps: readonly DataGap[];
}

/** How long other servers may take to learn that the stream listens again. */
const interestMs = { usual: 20, busyCluster: 250 };
/** How often to look for a moment without traffic. */
const maxLooks = 20;
/** How long to wait for a message of a stream in another domain. */
const sharedTrafficMs = 2_000;

/**
 * Keeps the plain publishes that a blocked stream would lose: it listens from before the block until the stream is open
 * again, and then stores what the stream has missed. A failure never stops the swap, and is reported as a gap.
 */
export class PublishKeeper implements BlockListener {
  readonly #context: Context;
  readonly #session: Session;
  readonly #steps: () => Pick<ServerSteps, "facts" | "info">;
  readonly #periods: StoredPeriod[] = [];
  #config: StreamConfig | undefined;
  #listener: PublishListener | undefined;
  /** When the first block began, in ms since 1970. */
  #startedAt: number | undefined;
  #failure: unknown;
  /** The stream as it was last read. Its later messages were heard. */
  #cursor: StreamInfo | undefined;
  /** The first position in the spool that may have missed the stream. */
  #blockedFrom = 0;
  /** The requests before this position have certainly missed it. */
  #closedUntil = 0;

  constructor(context: Context, session: Session, steps: () => Pick<ServerSteps, "facts" | "info">) {
    this.#context = uncancelled(context);
    this.#session = session;
    this.#steps = steps;
  }

  async beforeBlock(info: StreamInfo): Promise<void> {
    this.#listener?.stopRefusing();
    if (this.#config) return;
    const config = withoutAside(info.config);
    const plan = this.#plan(config);
    if (plan.method === "none") return;
    this.#config = config;
    if (plan.method === "lose") this.#failure = new Error(plan.reason);
    else await this.#attempt(() => this.#subscribe(config, info, plan.isRemote));
    this.#startedAt = clockOf(this.#context).now();
    if (this.#failure === undefined) return;
    await this.#attempt(async () => this.#listener?.[Symbol.asyncDispose]());
    this.#listener = undefined;
  }

  async #subscribe(config: StreamConfig, earlier: StreamInfo, isRemote: boolean): Promise<void> {
    const listener = new PublishListener(this.#session.api, clockOf(this.#context), config);
    this.#listener = listener;
    if (isRemote) await this.#requireSharedSubjects(listener, earlier);
    const { info, isQuiet } = await this.#lookWhenQuiet(listener, earlier);
    this.#cursor = info;
    // A stream that a killed run has left blocked has stored none of what was heard.
    if (holderOf(info).stage) return;
    if (isQuiet) await listener.forget();
    this.#blockedFrom = listener.spool.length;
  }

  /**
   * A leaf link can keep the subjects of two domains apart, and the stream must not get the other one's messages. So
   * this throws unless the stream stores a message that was heard here. It does not wait for an idle stream.
   */
  async #requireSharedSubjects(listener: PublishListener, earlier: StreamInfo): Promise<void> {
    const hasHeardLast = async (): Promise<boolean> => {
      const info = await this.#look();
      const after = Math.max(earlier.state.last_seq, info.state.last_seq - 10);
      const { identities } = await this.#readStored(info, after);
      const heard = (await Array.fromAsync(listener.spool.blocks())).flat();
      return heard.some(({ identity }) => identities.includes(identity));
    };
    const idleMs = Date.parse(earlier.ts ?? "") - Date.parse(earlier.state.last_ts);
    const patience = { withinMs: idleMs < sharedTrafficMs ? sharedTrafficMs : 0, everyMs: 20 };
    if (!(await until(this.#context, patience, hasHeardLast))) throw new Error(remoteReason);
  }

  afterBlock(): void {
    this.#listener?.startRefusing();
  }

  async beforeDeletion(info: StreamInfo): Promise<void> {
    const listener = this.#listener;
    if (!listener) return;
    await this.#attempt(async () => {
      const heardBy = this.#periods.length === 0 ? undefined : listener.spool.length;
      const none = { identities: [], removed: 0 };
      const stored = listener.plainCount > 0 ? await this.#readStored(info, this.#firstHeard(info) - 1) : none;
      this.#periods.push({ ...stored, heardBy });
      this.#cursor = info;
    });
  }

  beforeOpen(): void {
    this.#listener?.stopRefusing();
    if (holderOf(this.#steps().info).stage) this.#closedUntil = this.#listener?.spool.length ?? 0;
  }

  /** Call it once at the end. `isOpen`: the stream takes messages again. Never throws. */
  async finish(isOpen: boolean): Promise<KeptPublishes> {
    const config = this.#config;
    if (!config) return { notes: [], gaps: [] };
    const listener = this.#listener;
    const gap = swapGap(config.name, this.#startedAt as number, clockOf(this.#context).now());
    const kept = listener && isOpen ? await this.#attempt(() => this.#store(listener, gap)) : undefined;
    await this.#attempt(async () => listener?.[Symbol.asyncDispose]());
    const failure = this.#failure ?? listener?.interruption;
    if (kept && failure === undefined) return kept;
    if (this.#wasNeverBlocked) return { notes: [], gaps: [] };
    const cause = failure instanceof Error ? `: ${failure.message}` : "";
    const note = `could not keep all messages that were published without waiting for an acknowledgement${cause}`;
    return { info: kept?.info, notes: [...(kept?.notes ?? []), note], gaps: [gap] };
  }

  /** The server refused the block, and the swap gave up before the deletion. */
  get #wasNeverBlocked(): boolean {
    const { facts } = this.#steps();
    const blocks = allOf(facts, "blocked");
    return blocks.length > 0 && blocks.every(({ isTight }) => !isTight) && !hasDeleted(facts);
  }

  async #store(listener: PublishListener, gap: DataGap): Promise<KeptPublishes> {
    const { api } = this.#session;
    const opened = this.#steps().info;
    if (!opened) throw stillChanging(gap.stream);
    const openedAfter = this.#firstHeard(opened) - 1;
    listener.refuseBefore(this.#closedUntil);
    const heardAtOpening = listener.spool.length;
    const isCluster = api.topology !== "standalone";
    if (isCluster || heardAtOpening > 0)
      await pause(this.#context, isCluster && heardAtOpening > 0 ? interestMs.busyCluster : interestMs.usual);
    await api.connection.flush();
    const blockedUntil = listener.spool.length;
    const notes = (): string[] =>
      listener.hasUnansweredRequests ? ["some publishers timed out, because this user may not reply to them"] : [];
    if (blockedUntil === 0) return { notes: notes(), gaps: [] };

    const caughtUp = await this.#awaitStored(openedAfter + blockedUntil - heardAtOpening);
    listener.refuseBefore(blockedUntil);
    if (listener.plainCount === 0) return { notes: notes(), gaps: [] };

    const { info, isQuiet } = await this.#lookWhenQuiet(listener, caughtUp);
    listener.close();
    const heardBy = listener.spool.length;
    const { identities, removed } = await this.#readStored(info, openedAfter);
    // Messages that were never heard must not be subtracted from those that were.
    const last = { identities, removed: listener.interruption === undefined ? removed : 0, heardBy };
    const hearing = {
      blocks: () => listener.spool.blocks(),
      periods: [...this.#periods, last],
      from: this.#blockedFrom,
      until: blockedUntil,
    };
    const isPrivate = this.#plan(info.config).method === "store";
    const storing = { info, openedAfter, isPrivate, publishes: missedPublishes(hearing) };
    const { stored, unconfirmed, reason, wasRepublished, ...result } = await storePublishes(
      this.#context,
      this.#session,
      storing,
    );
    const what = (count: number): string => `${countText(count, "message")} published during the rebuild`;
    const isExact = (isQuiet && this.#blockedFrom === 0) || hearing.periods.every(hasDistinctMessages);
    const again =
      (wasRepublished ? ". Core NATS subscribers received them twice" : "") +
      (isExact ? "" : ". A few may be duplicates");
    return {
      info: result.info,
      notes: [
        ...(stored > 0 ? [`appended ${what(stored)} without waiting for an acknowledgement${again}`] : []),
        ...(unconfirmed > 0 ? [`failed to append ${what(unconfirmed)}: ${reason}`] : []),
        ...notes(),
      ],
      gaps: unconfirmed > 0 ? [{ ...gap, atMost: unconfirmed }] : [],
    };
  }

  /**
   * A stream stores in the order of arrival. Once it has as many messages as were heard after the opening, it has dealt
   * with the doubtful ones before them. It may have missed or rejected some, so this also ends when it is idle.
   */
  async #awaitStored(sequence: number): Promise<StreamInfo> {
    let previous: number | undefined;
    const isDone = ({ state: { last_seq } }: StreamInfo): boolean => {
      const isIdle = last_seq === previous;
      previous = last_seq;
      return last_seq >= sequence || isIdle;
    };
    return await until(this.#context, { withinMs: 15_000, everyMs: 100 }, () => this.#look(), isDone);
  }

  /** The first sequence of this stream that is not accounted for. Throws if another run has restored the stream. */
  #firstHeard(info: StreamInfo): number {
    const { facts } = this.#steps();
    const cursor = this.#cursor as StreamInfo;
    const restored = allOf(since(facts, "deleting"), "restored").at(-1)?.done;
    const isRestoredSinceCursor = restored !== undefined && allOf(since(facts, "restored"), "saved").length === 0;
    if (isRestoredSinceCursor) return restored.info.state.last_seq - restored.outcome.arrived + 1;
    if (!hasDeleted(facts) || info.created === cursor.created) return cursor.state.last_seq + 1;
    // A controller has created this one.
    const { messages, first_ts } = info.state;
    if (messages > 0 && Date.parse(first_ts) < Date.parse(info.created)) throw stillChanging(info.config.name);
    return Math.max(1, Number(info.config.first_seq ?? 1));
  }

  async #readStored(info: StreamInfo, after: number): Promise<Omit<StoredPeriod, "heardBy">> {
    const { first_seq, last_seq } = info.state;
    const identities: string[] = [];
    const take: CaptureSink["take"] = (_sequence, _time, subject, headers, payload) => {
      const publish = { subject: Buffer.from(subject).toString(), headers, payload };
      identities.push(publishIdentity(this.#config as StreamConfig, publish));
    };
    const { api } = this.#session;
    const messages = Math.min(info.state.messages, last_seq - after);
    const bytes = messages * averageMessageBytes(info);
    const rest = { ...info, state: { ...info.state, first_seq: Math.max(after + 1, first_seq), messages, bytes } };
    const options = {
      sink: { take, room: async () => {} },
      inboxPrefix: api.inboxPrefix,
      exact: true,
      sparesConsumer: true,
    };
    // Messages that may be too large for a leaf link are only counted.
    if (last_seq > after)
      await captureStream(api, rest, { ...this.#context, ...options }).catch(ignoring("SNAPSHOT_UNSUPPORTED"));
    // Sources use up sequences too, so there a missing one proves no publish.
    return { identities, removed: info.config.sources?.length ? 0 : Math.max(0, last_seq - after - identities.length) };
  }

  /**
   * The listener shares its connection with the API. If two looks agree and nothing was heard in between, the stream has
   * stored exactly what was heard up to then. That tells publishes with equal content apart.
   */
  async #lookWhenQuiet(
    listener: PublishListener,
    earlier: StreamInfo,
  ): Promise<{ info: StreamInfo; isQuiet: boolean }> {
    let previous = earlier;
    let heardBeforePrevious = 0;
    for (let looks = 1; ; looks++) {
      const heardBefore = listener.spool.length;
      const info = await this.#look();
      const isQuiet = info.state.last_seq === previous.state.last_seq && listener.spool.length === heardBeforePrevious;
      if (isQuiet || looks === maxLooks) return { info, isQuiet };
      previous = info;
      heardBeforePrevious = heardBefore;
    }
  }

  async #look(): Promise<StreamInfo> {
    const { name } = this.#config as StreamConfig;
    const info = await fetchLeaderInfo(this.#session, name, this.#context);
    if (!info) throw stillChanging(name);
    return info;
  }

  #plan(config: StreamConfig): ReturnType<typeof planPlainPublishes> {
    const { api } = this.#session;
    return planPlainPublishes(config, { version: api.hostVersion, access: subjectAccessOf(api) });
  }

  async #attempt<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await work();
    } catch (error) {
      this.#failure ??= error;
      return undefined;
    }
  }
}
