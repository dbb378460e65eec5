import { isRelightError } from "../../errors.ts";
import { auditSubject, hasOwnAudit, recordsAudit } from "../../jetstream/advisory-subjects.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { averageMessageBytes, withinBudget } from "../../jetstream/capture/answer-budget.ts";
import { getMessage, type StoredMessage } from "../../jetstream/capture/read-by-message-get.ts";
import { isRelightRead } from "../../jetstream/decode-audit.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { mayGetMessages } from "../../jetstream/link-limit.ts";
import type { Clock } from "../../system/clock.ts";
import { endsWithin } from "../../system/ends-within.ts";
import type { FollowedStream } from "./followed-stream.ts";

/** While silent polls stand in for lists, a list still comes this often. Only it shows removals of older messages. */
const silentListMs = 30_000;
/** After this time the list takes over, so that a lost server delays no other stream for long. */
const answersMs = 250;
const pauseMs = 10_000;
/** Each poll transfers the last message, so streams with larger ones are asked for their state instead. */
const maxMessageBytes = 16 * 1024;
/** A poll makes the server cache the stream's last block. The blocks of one account may take this much memory. */
const cacheBytes = { block: 8 * 1024 * 1024, account: 128 * 1024 * 1024 };
/** A stream whose last message was of no use gets another try after this time, or after its next message. */
const retryMs = 600_000;
/** A stream with more new messages than this is read without a look at them. */
const maxOwnEvents = 64;

/** "own-events": the stream's only new messages are the audit events of Relight's read requests. */
export type Finding = "unchanged" | "own-events" | "changed";

/**
 * Polls streams without causing audit events, for accounts in which a stream records those.
 *
 * The server copies nearly every API response into an audit event, but not that of a successful STREAM.MSG.GET. Only a
 * stream's leader answers it, and `last_by_subj: ">"` returns the message at the stream's last sequence. If sequence and
 * time are the known ones, no message has been added. That says nothing about older messages, settings or other streams.
 */
export class SilentPoll {
  readonly #clock: Clock;
  /** The last list, if a stream in it records audit events. */
  #listed: ReadonlyMap<string, StreamInfo> | undefined;
  /** By the monotonic clock. */
  #pausedUntil = Number.NEGATIVE_INFINITY;
  readonly #unsuitable = new WeakMap<FollowedStream, { readonly lastSequence: number; readonly until: number }>();
  /** The user may not get their messages. The server would log each further refusal. */
  readonly #refused = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isNeeded(): boolean {
    return this.#listed !== undefined;
  }

  get listEveryMs(): number {
    return silentListMs;
  }

  learn(api: JetStreamApi, streams: readonly StreamInfo[]): void {
    const isNeeded = hasOwnAudit(api.prefix) && streams.some(({ config }) => recordsAudit(config));
    this.#listed = isNeeded ? new Map(streams.map((info) => [info.config.name, info])) : undefined;
  }

  /**
   * Returns undefined if a list is cheaper, or if some leader did not answer in time. Streams that allow no silent poll
   * are asked for their state, or left out if `isOptional`. Never rejects.
   */
  async poll(
    api: JetStreamApi,
    streams: readonly FollowedStream[],
    isOptional: boolean,
  ): Promise<ReadonlyMap<FollowedStream, Finding> | undefined> {
    if (!this.#listed || this.#clock.monotonic() < this.#pausedUntil) return undefined;
    const silent = this.#chooseSilent(api, streams);
    const byName = isOptional ? [] : streams.filter((stream) => !silent.has(stream));
    // The event of one stream's state is about twice as large as the stream's part of a list's.
    if (2 * byName.length > this.#listed.size) return undefined;
    const findings = new Map<FollowedStream, Finding>();
    const requests = [
      ...[...silent].map(async (stream) => findings.set(stream, await this.#askLastMessage(api, stream))),
      ...byName.map(async (stream) => findings.set(stream, await askState(api, stream))),
    ];
    if (await endsWithin(Promise.all(requests), answersMs, { clock: this.#clock })) return findings;
    this.#pausedUntil = this.#clock.monotonic() + pauseMs;
    return undefined;
  }

  #chooseSilent(api: JetStreamApi, streams: readonly FollowedStream[]): ReadonlySet<FollowedStream> {
    const silent = new Set<FollowedStream>();
    let cachedBytes = 0;
    for (const stream of streams.toSorted((a, b) => a.info.state.bytes - b.info.state.bytes)) {
      if (!this.#isSuitable(api, stream)) continue;
      const { config, state } = stream.info;
      if (config.storage !== "memory") cachedBytes += Math.min(state.bytes, cacheBytes.block);
      if (config.storage === "memory" || cachedBytes <= cacheBytes.account) silent.add(stream);
    }
    return silent;
  }

  #isSuitable(api: JetStreamApi, stream: FollowedStream): boolean {
    const { config, state } = stream.info;
    const listed = this.#listed?.get(config.name);
    if (!listed || state.messages === 0 || this.#refused.has(config.name)) return false;
    const unsuitable = this.#unsuitable.get(stream);
    if (unsuitable?.lastSequence === state.last_seq && this.#clock.monotonic() < unsuitable.until) return false;
    const info = { ...listed, state };
    const hasSmallMessages = averageMessageBytes(info) <= maxMessageBytes || recordsAudit(config);
    return hasSmallMessages && mayGetMessages(api, info);
  }

  async #askLastMessage(api: JetStreamApi, stream: FollowedStream): Promise<Finding> {
    const { config, state } = stream.info;
    const get = (query: object): Promise<StoredMessage | undefined> =>
      withinBudget(api, maxMessageBytes, () => getMessage(api, config.name, query));
    try {
      const last = await get({ last_by_subj: ">" });
      if (last && last.seq > state.last_seq) return (await hasOwnEvents(stream, last, get)) ? "own-events" : "changed";
      if (last?.seq === state.last_seq && last.time === state.last_ts) {
        const bytes = Buffer.byteLength(last.data ?? "", "base64") + Buffer.byteLength(last.hdrs ?? "", "base64");
        if (bytes > maxMessageBytes) this.#avoid(stream, state.last_seq);
        return "unchanged";
      }
    } catch (error) {
      if (isRelightError(error, "PERMISSION_DENIED")) this.#refused.add(config.name);
      return "changed";
    }
    // The last message is gone, and each further request for it would cause an event.
    this.#avoid(stream, state.last_seq);
    return "changed";
  }

  #avoid(stream: FollowedStream, lastSequence: number): void {
    this.#unsuitable.set(stream, { lastSequence, until: this.#clock.monotonic() + retryMs });
  }
}

async function askState(api: JetStreamApi, stream: FollowedStream): Promise<Finding> {
  const info = await api.streamInfo(stream.info.config.name).catch(() => undefined);
  return info && stream.isUnchangedIn(info) ? "unchanged" : "changed";
}

const isOwnEvent = (message: StoredMessage | undefined): boolean =>
  message?.subject === auditSubject && isRelightRead(Buffer.from(message.data ?? "", "base64"));

/**
 * Storing a state takes a request, whose audit event would be the next message to store, and so on in every second.
 * So such events wait for the next list. Throws what the API throws.
 */
async function hasOwnEvents(
  stream: FollowedStream,
  last: StoredMessage,
  get: (query: object) => Promise<StoredMessage | undefined>,
): Promise<boolean> {
  const first = Math.max(stream.info.state.last_seq, stream.ownEventsThrough) + 1;
  if (last.seq - first >= maxOwnEvents || !isOwnEvent(last)) return false;
  const earlier = Array.from({ length: Math.max(0, last.seq - first) }, (_, index) => get({ seq: first + index }));
  if (!(await Promise.all(earlier)).every(isOwnEvent)) return false;
  stream.ownEventsThrough = Math.max(stream.ownEventsThrough, last.seq);
  return true;
}
