import { randomBytes } from "node:crypto";
import { asRelightError, ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import type { ChainEnd, Change, SeenState } from "../../repository/log/change.ts";
import type { KeyedHash } from "../../repository/snapshots/keyed-hash.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Clock } from "../../system/clock.ts";
import { clockOf, type EndlessContext } from "../../system/context.ts";
import { newestTime } from "../../time/newest-time.ts";
import { hasGaps } from "../reader/live-messages.ts";
import type { AckWatermark } from "./ack-watermark.ts";
import { askLeader } from "./ask-leader.ts";
import { ConsumerPositions } from "./consumer-positions.ts";
import { ended, extractStreamState, LiveSet, type Look } from "./live-set.ts";
import type { LogWriter } from "./log-writer.ts";
import { type CutMessages, MessageBuffer } from "./message-buffer.ts";
import { earliestTime, hasSame, isSameResponse, latestServerTime } from "./stream-answers.ts";
import { StreamFeed } from "./stream-feed.ts";
import { UncoveredAcks } from "./uncovered-acks.ts";

/** What all streams of a follower share. */
export interface FollowContext extends EndlessContext {
  readonly hash: KeyedHash;
  readonly writer: LogWriter;
  readonly watermark: AckWatermark;
  readonly scope: () => SeenState["scope"];
  /** The time by the store's clock; RFC 3339. */
  readonly now: () => string;
  readonly expectPurges: readonly string[];
}

/** When a list was asked for: by this host's clock in ms, and by the store's. */
export interface Asked {
  readonly ms: number;
  readonly at: string;
}

/** A step that took longer has left a backlog. After this many, the link is just slow. */
const promptMs = 400;
const maxSlowSteps = 5;

const countedFields = ["messages", "bytes", "first_seq", "last_seq", "last_ts"] as const;

/** One chain: a stream from a backup on, for as long as its leader confirms that it is the same history. */
export class FollowedStream {
  readonly #context: FollowContext;
  readonly #clock: Clock;
  readonly #chain = { id: randomBytes(8).toString("hex"), number: 0 };
  readonly #account: string;
  readonly #buffer: MessageBuffer;
  readonly #live: LiveSet;
  readonly feed: StreamFeed;
  readonly consumers: ConsumerPositions;
  readonly uncoveredAcks: UncoveredAcks;
  /** The stream in the last state. */
  info: Pick<StreamInfo, "config" | "state" | "created">;
  #config: string;
  /** Lists leave out some of the settings, so they are compared with each other. */
  #listedConfig: StreamInfo["config"] | undefined;
  #at: string;
  /** The last time that the stream was seen in that state, in ms by the server's clock. */
  #sameUntil: number | undefined;
  /** The same by the store's clock, if the leader said so. */
  #confirmedAt = "";
  /** When a silent poll last found no new message, in ms by this host's clock. */
  #sameEndMs = Number.NEGATIVE_INFINITY;
  /** Up to this sequence, the messages after the last state are audit events of Relight's reads. They cause no step. */
  ownEventsThrough = 0;
  /** How far the server's clock was ahead of this host's at its last answer. */
  #serverAheadMs: number;
  /** The messages of the last state were there before this time, in ms by the server's clock. */
  #writtenBefore: number;
  /** The server and the leader that answered last. */
  #answerer: string | undefined;
  #group: unknown;
  #hasChanged = false;
  #slowSteps = 0;
  isStepping = false;
  hasCaughtUp = false;
  /** When it last got a message, by the monotonic clock, and how many its last state added. */
  activity = { at: Number.NEGATIVE_INFINITY, messages: 0 };
  /** The time of the newest backup that a loss has pinned. */
  readonly pinnedAt: string | undefined;
  /** Of the follower's backups of this stream, the one that readers take for the last. */
  lastBackup: Pick<StreamEntry, "takenAt" | "lastSequence">;
  /** Why the chain has ended. */
  end: string | undefined;

  constructor(context: FollowContext, entry: StreamEntry, record: StreamRecord) {
    const { config, state, created } = record;
    this.#context = context;
    this.#clock = clockOf(context);
    this.#account = entry.account;
    this.#at = entry.takenAt;
    this.lastBackup = { takenAt: entry.takenAt, lastSequence: entry.lastSequence };
    this.#serverAheadMs = Date.parse(record.serverTime ?? record.takenAt) - Date.parse(record.takenAt);
    this.#writtenBefore = Date.parse(record.serverTime ?? record.takenAt) + 1;
    this.info = { config, state, created };
    this.#config = JSON.stringify(config);
    this.pinnedAt = record.before[0]?.takenAt;
    this.#buffer = new MessageBuffer(context.hash, record);
    this.#live = new LiveSet(record, this.#clock);
    this.feed = new StreamFeed({ ...context, buffer: this.#buffer, spill: () => this.spill() });
    this.consumers = new ConsumerPositions(record.consumers, this.#clock);
    this.uncoveredAcks = new UncoveredAcks(context.watermark);
  }

  /** Whether a step has something to do. */
  get isDue(): boolean {
    const hasAckNews = this.consumers.news !== undefined || this.uncoveredAcks.hasNews;
    const hasNews = this.#buffer.last > Math.max(this.#live.through, this.ownEventsThrough) || hasAckNews;
    return !this.isStepping && !this.end && (this.#hasChanged || hasNews || this.#live.isBehind);
  }

  /** Up to when the changes so far have all messages, and the time of the last of them. */
  get confirmed(): { readonly through: number; readonly at: string; readonly changedAt: string } {
    return { through: this.#live.through, at: newestTime([this.#confirmedAt, this.#at]), changedAt: this.#at };
  }

  /** It may have changed, so the next second has a step. */
  wake(): void {
    this.#hasChanged = true;
  }

  /** It was deleted or restored. It may be back already, with its creation time and its counts. */
  doubt(): void {
    this.feed.doubt();
    this.#lookAgain();
  }

  #lookAgain(): void {
    this.#live.doubt();
    this.wake();
  }

  /** Takes any other backup of the stream, also one that has run beside the chain's start. */
  meet({ takenAt, lastSequence }: FollowedStream["lastBackup"]): void {
    if (takenAt >= this.lastBackup.takenAt) this.lastBackup = { takenAt, lastSequence };
    if (this.#isStartHidden) this.wake();
  }

  /** A backup with a later time has fewer messages. Only a state in the log leads readers to the chain's start. */
  get #isStartHidden(): boolean {
    return this.#chain.number === 0 && this.lastBackup.lastSequence < this.#live.through;
  }

  /** A later backup has confirmed the stream. */
  absorb(record: StreamRecord): void {
    this.#live.absorb(record);
    this.#buffer.expect(record);
    // The backup may have met a rollback that has left the counts as they were.
    if (hasGaps(record.state)) this.#lookAgain();
  }

  /** Takes what the account's list says. Undefined: the list lacks the stream. */
  notice(session: Session, info: StreamInfo | undefined, asked: Asked): void {
    if (info) this.#noteAnswerer(session, info);
    const hasSameConfig = isSameResponse(info?.config, this.#listedConfig);
    if (!hasSameConfig) this.#listedConfig = info?.config;
    const messages = (info?.state.last_seq ?? 0) - this.#buffer.last;
    // It gets its consumer before its first step, and that step comes before those of quiet streams.
    if (messages > 0 && !this.feed.tail) this.activity = { at: this.#clock.monotonic(), messages };
    if (!info || !this.#hasSameCounts(info) || !hasSameConfig || this.feed.needsProof) this.#hasChanged = true;
    else if (!this.#hasChanged && !this.isStepping) {
      this.#sameUntil = Math.max(this.#sameUntil ?? 0, earliestTime(info, asked.ms, this.#clock));
      if (isLeaderResponse(info) && info.state.last_seq <= this.#live.through) this.#confirmedAt = asked.at;
      if (info.state.consumer_count === this.info.state.consumer_count) return;
      this.info = { ...this.info, state: info.state };
      this.consumers.wake();
    }
  }

  /** Whether the leader has sent this, and it equals the last state. */
  isUnchangedIn(info: StreamInfo): boolean {
    return isLeaderResponse(info) && this.#hasSameCounts(info);
  }

  /** Takes the leader's word that no message has been added since the last state. Returns whether that confirms it. */
  noticeSameEnd(asked: Asked): boolean {
    const isAtRest = !this.end && !this.isDue && !this.isStepping && !this.feed.needsProof;
    if (!isAtRest || this.info.state.last_seq > this.#live.through) return false;
    this.#sameEndMs = asked.ms;
    this.#confirmedAt = newestTime([this.#confirmedAt, asked.at]);
    return true;
  }

  /**
   * Asks the leader, reads up to its state, and adds that to the log. Returns why it could not; never rejects.
   * `isUrgent`: it looks out for a new leader, which costs requests.
   */
  async step(session: Session, isUrgent: boolean): Promise<RelightError | undefined> {
    [this.isStepping, this.#hasChanged] = [true, false];
    try {
      const began = this.#clock.monotonic();
      await this.#step(session, isUrgent);
      this.hasCaughtUp ||= this.#clock.monotonic() - began < promptMs || ++this.#slowSteps >= maxSlowSteps;
      // Nothing else may wake it for another try.
      this.#hasChanged ||= !this.hasCaughtUp;
      return undefined;
    } catch (error) {
      if (isRelightError(error, "STREAM_NOT_FOUND")) this.#break(ended("the stream no longer exists"));
      else if (isRelightError(error, "HISTORY_DIVERGED", "SOURCE_CHANGED")) this.#break(error);
      this.#hasChanged = true;
      if (this.end || this.#context.signal.aborted || isRelightError(error, "CANCELLED")) return undefined;
      this.feed.doubt();
      return asRelightError(error);
    } finally {
      this.isStepping = false;
    }
  }

  async #step(session: Session, isUrgent: boolean): Promise<void> {
    const { now } = this.#context;
    // The consumers were asked before the stream, so none of them is ahead of it.
    const { news } = this.consumers;
    const read = this.#buffer.last;
    const askedMs = this.#clock.now();
    const takenAt = now();
    const { name, num_replicas = 1 } = this.info.config;
    const asked = await askLeader(this.#clock, session, name, isUrgent && num_replicas > 1);
    this.#check(session, asked, read);
    if (this.feed.needsProof) this.#live.doubt();
    const look: Look = await this.#live.list(session, { info: asked, takenAt }, now);
    const { info } = look;
    const from = earliestTime(info, askedMs, this.#clock);
    const to = latestServerTime(info, this.#clock);
    this.#serverAheadMs = to - askedMs;
    this.#check(session, info, read);
    const hasSameEnd = this.#buffer.last === this.#live.through && hasSame(info, this.info, ["last_seq", "last_ts"]);
    if (hasSameEnd) this.feed.needsProof = false;
    else await this.#checkUnmarked(session, look, to);
    this.#buffer.hasBatches ||= info.config.allow_atomic === true;
    await this.feed.reach(session, info, look.live?.last ?? info.state.last_seq);
    if (this.end) return;
    this.#buffer.last = Math.max(this.#buffer.last, info.state.last_seq);
    const cut = this.#cut();
    const before = this.#live.through;
    const through = Math.max(before, this.#buffer.wholeUpTo(info.state.last_seq));
    const messages = this.#advance(look, through, cut);
    const consumers = this.consumers.write(news);
    const config = JSON.stringify(info.config);
    const hasMoved = through > before || messages.gone.count > 0;
    const hasAcks = Object.keys(consumers).length > 0 || (removesAcknowledged(info.config) && messages.gone.count > 0);
    if (hasAcks) this.uncoveredAcks.add(this.#chain.number, this.#clock.monotonic());
    const isNew = hasMoved || hasAcks || this.uncoveredAcks.hasNews || config !== this.#config || this.#isStartHidden;
    if (isNew || (through === info.state.last_seq && !this.#hasSameCounts(info))) {
      const at = takenAt > this.#at ? takenAt : new Date(Date.parse(this.#at) + 1).toISOString();
      const since = this.#sameUntil ?? from - (Date.parse(at) - Date.parse(this.#at));
      // A silent poll shows no removals, so it narrows the time only of a change that has none.
      const onlyAdds = through > before && messages.gone.count === 0 && messages.exactThrough === undefined;
      const addedSince = onlyAdds ? from - (askedMs - this.#sameEndMs) : since;
      const seen = {
        at,
        from: Math.min(Math.max(since, addedSince), to),
        to,
        state: extractStreamState(info),
        ...messages,
        ...consumers,
        uncoveredFrom: this.uncoveredAcks.write(),
        scope: this.#context.scope(),
        config: config === this.#config ? undefined : info.config,
      };
      this.#add(cut, { seen });
      this.#at = at;
      this.consumers.wake();
    } else if (cut.came.count > 0) this.#add(cut);
    if (through > before) this.activity = { at: this.#clock.monotonic(), messages: through - before };
    if (info.state.consumer_count !== this.info.state.consumer_count) this.consumers.wake();
    this.info = { config: info.config, state: extractStreamState(info), created: info.created };
    if (config !== this.#config) this.#listedConfig = undefined;
    this.#config = config;
    this.#writtenBefore = Math.max(this.#writtenBefore, to);
    if (through === info.state.last_seq) [this.#sameUntil, this.#confirmedAt] = [from, takenAt];
  }

  /** Throws HISTORY_DIVERGED. */
  #advance(look: Look, through: number, cut: CutMessages): ReturnType<LiveSet["advance"]> {
    try {
      return this.#live.advance(look, through, { ...this.#context, started: look.takenAt });
    } catch (error) {
      if (cut.came.count > 0) this.#add(cut);
      this.#break(asRelightError(error), look.live);
      throw error;
    }
  }

  /**
   * Ends the chain, and says why in the log. The messages that were read and that the server has lost become its last
   * state. `live`: those that the server still has, which a backup can read.
   */
  #break({ message: reason, context }: RelightError, live?: SequenceRanges): void {
    if (this.end) return;
    const cut = this.#cut();
    const through = this.#buffer.wholeUpTo(this.#live.lastLost(live));
    const to = this.#clock.now() + this.#serverAheadMs;
    // The leader has not reported this state, so it is known to be complete only up to the last one.
    const at = Date.parse(this.confirmed.at) + 1;
    const seen = {
      at: new Date(at).toISOString(),
      from: Math.min(to, this.#sameUntil ?? to - (Date.parse(this.#context.now()) - at)),
      to,
      state: this.info.state,
      through,
      gone: new SequenceRanges(),
      exactThrough: this.#live.exactThrough,
      uncoveredFrom: this.uncoveredAcks.write(),
    };
    const end: ChainEnd = { reason, confirmedAt: this.confirmed.at, ...(context.wentBack ? { wentBack: true } : {}) };
    this.#add(cut, { seen: through > this.#live.through ? seen : undefined, end });
    this.close(reason);
  }

  /** `read`: the last sequence that had arrived when the leader was asked. Throws HISTORY_DIVERGED. */
  #check(session: Session, info: StreamInfo, read: number): void {
    if (info.created !== this.info.created) throw ended("the stream was recreated");
    // A new leader may still be behind the last one.
    const wentBack = Number(info.config.num_replicas) > 1 ? undefined : true;
    if (info.state.last_seq < read)
      throw ended(`the stream was rolled back from sequence ${read} to ${info.state.last_seq}`, { wentBack });
    if (holderOf(info).stage) throw ended("a restore of the stream is in progress");
    this.#noteAnswerer(session, info);
  }

  /**
   * A restore keeps a stream's creation time, and the stream may have grown to its old end between two looks. Where no
   * marked message will show that, the time of the last old one does. Throws HISTORY_DIVERGED, and what the API throws.
   */
  async #checkUnmarked({ api }: Session, { info, live }: Look, nowMs: number): Promise<void> {
    const { last, marks } = this.#buffer;
    if (!live || (this.feed.tail && last > this.#live.through)) return;
    if (live.last > last && marks.some(({ sequence }) => live.has(sequence))) return;
    const seq = live.upTo(Math.min(this.#live.through, this.info.state.last_seq)).last;
    if (seq === 0) return;
    const found = await findMessage(api, info, { seq }).catch(ignoring("PERMISSION_DENIED", "SNAPSHOT_UNSUPPORTED"));
    const knownMs = Math.max(this.#writtenBefore, Date.parse(this.info.state.last_ts) || 0);
    // A message from a clock that was ahead shows nothing.
    if (found && found.timeMs > knownMs && found.timeMs <= nowMs)
      throw ended(`the message at sequence ${seq} has changed`, { wentBack: true });
  }

  /** A server has a new id after each start. One that is in no cluster names a leader only in some answers. */
  #noteAnswerer({ api }: Session, { cluster }: StreamInfo): void {
    const answerer = `${api.connection.info?.server_id} ${cluster?.name && cluster.leader}`;
    if (answerer !== (this.#answerer ?? answerer)) this.feed.doubt();
    this.#answerer = answerer;
    // A restore keeps the creation time, but makes a new group.
    const group = cluster?.raft_group ?? this.#group;
    if (group !== (this.#group ?? group)) this.feed.doubt();
    this.#group = group;
  }

  #hasSameCounts(info: StreamInfo): boolean {
    return info.created === this.info.created && hasSame(info, this.info, countedFields);
  }

  /** Adds the messages that were read to the log. They count once a state includes them. */
  spill(): void {
    if (this.#buffer.bytes > 0 && !this.end) this.#add(this.#cut());
  }

  #cut(): CutMessages {
    const messages = this.#buffer.cut();
    this.#live.add(messages);
    return messages;
  }

  #add(messages: CutMessages, also: Pick<Change, "seen" | "end"> = {}): void {
    const { created, config } = this.info;
    this.#context.writer.add({
      account: this.#account,
      stream: config.name,
      created,
      previous: this.#at,
      chain: this.#chain.id,
      number: this.#chain.number++,
      ...messages,
      ...also,
    });
  }

  close(reason: string): void {
    this.end ??= reason;
    this.feed.close();
    this.#context.writer.hold(-this.#buffer.bytes);
    this.#buffer.cut();
  }
}
