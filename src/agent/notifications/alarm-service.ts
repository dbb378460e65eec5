import { asRelightError } from "../../errors.ts";
import {
  type AlarmChanges,
  type AlarmNews,
  overText,
  type RaisedAlarm,
  type UnsentAlarms,
} from "../../maintenance/overview/alarm.ts";
import { systemClock } from "../../system/clock.ts";
import type { Report } from "../job-context.ts";
import { streamDetails } from "../log-details.ts";
import { severityOf } from "../severity.ts";
import { alarmsInMessage, type Channel } from "./channels.ts";
import { foldIncidents } from "./fold-alarms.ts";
import { shortForm } from "./messages.ts";

interface Queue {
  readonly channel: Channel;
  /** What has not arrived yet. */
  readonly waiting: AlarmNews[];
  /** Ends that have arrived and are still repeated, by the alarm's id, each with the time of its first delivery. */
  readonly resolved: Map<string, { readonly alarm: RaisedAlarm; readonly at: number }>;
  /** How often the receiver has refused each waiting message. */
  readonly refusals: WeakMap<AlarmNews, number>;
  /** What is being sent now. */
  sending: Promise<void> | undefined;
  sentAt: number;
  /** Its last failure; undefined: it works. */
  failure: { readonly at: number; readonly text: string } | undefined;
}

/** Alertmanager keeps alerts only in memory. It wants them repeated, also for five minutes after their end. */
const repeatEveryMs = 30_000;
export const resolvedMs = 5 * 60_000;
const retryMs = 10_000;
/** A receiver that has missed more messages gets a summary instead. */
const maxWaiting = 50;
/** A message that is refused so often is not going to be accepted. */
const maxRefusals = 3;

/** Sends alarms to all receivers in the background, and retries until they arrive. */
export class AlarmService {
  readonly #queues: readonly Queue[];
  readonly #report: Report;
  readonly #now: () => number;
  #lasting: AlarmChanges["lasting"] = [];

  /** `now`: a monotonic clock, in ms. */
  constructor(channels: readonly Channel[], report: Report, now = systemClock.monotonic) {
    this.#report = report;
    this.#now = now;
    this.#queues = channels.map((channel) => ({
      channel,
      waiting: [],
      resolved: new Map(),
      refusals: new WeakMap(),
      sending: undefined,
      sentAt: Number.NEGATIVE_INFINITY,
      failure: undefined,
    }));
  }

  /** What the next agent has to send if this one ends now. */
  get unsent(): UnsentAlarms {
    return Object.fromEntries(
      this.#queues.flatMap(({ channel, waiting }) => {
        const news = waiting.filter(hasNews);
        return news.length > 0 ? [[channel.key, news]] : [];
      }),
    );
  }

  /** Queues what the last agent could not deliver. `ended`: the ends that it was still repeating. */
  takeOver(unsent: UnsentAlarms, ended: readonly RaisedAlarm[] = []): void {
    for (const { channel, waiting, resolved } of this.#queues) {
      waiting.push(...(unsent[channel.key] ?? []));
      if (channel.repeats) for (const alarm of ended) resolved.set(alarm.id, { alarm, at: this.#now() });
    }
  }

  /** Logs and sends what has changed. Without a change, it does the same as `repeat`. */
  announce(changes: AlarmChanges): void {
    const { began, ended } = foldIncidents(changes);
    for (const alarm of began) {
      const level = severityOf(alarm) === "critical" ? "error" : "warn";
      this.#report("alarm", alarm.text, alarm.hint, { ...streamDetails(alarm), level });
    }
    for (const alarm of ended) this.#report("alarm-ended", overText(alarm), undefined, streamDetails(alarm));
    if (hasNews(changes)) this.#tell(changes);
    else this.repeat(changes);
  }

  #tell(changes: AlarmChanges): void {
    this.#lasting = changes.lasting;
    for (const { channel, waiting } of this.#queues) {
      const { lasting: _lasting, ...news } = foldIncidents(changes, channel);
      if (hasNews(news)) waiting.push(news);
      // The first message stays, because it may be on its way.
      if (waiting.length > maxWaiting) waiting.push(summaryOf(waiting.splice(1)));
    }
    this.#send();
  }

  /** Call this regularly. It retries failed messages, and repeats open and ended alarms for Alertmanager. */
  repeat({ lasting }: Pick<AlarmChanges, "lasting">): void {
    this.#lasting = lasting;
    for (const { channel, waiting, resolved, sentAt } of this.#queues) {
      const isDue = channel.repeats && waiting.length === 0 && this.#now() - sentAt >= repeatEveryMs;
      if (isDue && lasting.length + resolved.size > 0) waiting.push({ began: [], ended: [] });
    }
    this.#send();
  }

  /** Resolves when what is being sent now has arrived or failed. */
  async settled(): Promise<void> {
    await Promise.all(this.#queues.map(({ sending }) => sending));
  }

  #send(): void {
    for (const queue of this.#queues) {
      const isSoon = this.#now() - (queue.failure?.at ?? Number.NEGATIVE_INFINITY) < retryMs;
      if (queue.sending || isSoon || queue.waiting.length === 0) continue;
      queue.sending = this.#sendWaiting(queue).finally(() => {
        queue.sending = undefined;
      });
    }
  }

  async #sendWaiting(queue: Queue): Promise<void> {
    const { channel, waiting } = queue;
    try {
      while (waiting.length > 0) {
        const passed = waiting.splice(0, waiting.indexOf(await this.#sendFirstAccepted(queue)) + 1).slice(0, -1);
        if (passed.some(hasNews))
          this.#report(
            "trouble",
            `dropped notifications that ${channel.name} repeatedly rejected; newer notifications were delivered`,
          );
        queue.sentAt = this.#now();
      }
      if (queue.failure) this.#report("delivered", `delivered the pending notifications to ${channel.name}`);
      queue.failure = undefined;
    } catch (error) {
      const { message, hint } = asRelightError(error);
      if (queue.failure?.text !== message) {
        this.#report(
          "trouble",
          `failed to notify ${channel.name}: ${message}`,
          `${hint} The agent will keep retrying.`,
        );
      }
      queue.failure = { at: this.#now(), text: message };
    }
  }

  /** Sends the first waiting message. Only one that is refused for good lets the next go before it. */
  async #sendFirstAccepted(queue: Queue): Promise<AlarmNews> {
    let failure: unknown;
    for (const news of [...queue.waiting]) {
      const send = (sent: AlarmNews): Promise<void> => this.#sendOrShorten(queue, news, sent);
      try {
        await (queue.channel.repeats ? this.#sendAll(queue, news, send) : send(news));
        return news;
      } catch (error) {
        failure = error;
        if (!isRefusal(error) || (queue.refusals.get(news) ?? 0) < maxRefusals) break;
      }
    }
    throw failure;
  }

  async #sendOrShorten({ channel, refusals }: Queue, news: AlarmNews, sent: AlarmNews): Promise<void> {
    try {
      await channel.send(sent);
    } catch (error) {
      const count = isRefusal(error) ? (refusals.get(news) ?? 0) + 1 : 0;
      refusals.set(news, count);
      if (count < maxRefusals) throw error;
      await channel.send(shortForm(sent));
      this.#report("warning", `${channel.name} rejected a notification; sent a shortened version instead`);
    }
  }

  /** Sends all open alarms, and all that have ended lately. */
  async #sendAll({ resolved }: Queue, { ended }: AlarmNews, send: (all: AlarmNews) => Promise<void>): Promise<void> {
    for (const { id } of ended) resolved.delete(id);
    await send({
      began: foldIncidents({ lasting: this.#lasting, began: [], ended: [] }).lasting,
      ended: [...[...resolved.values()].map(({ alarm }) => alarm), ...ended],
    });
    const now = this.#now();
    for (const [id, { at }] of resolved) if (now - at >= resolvedMs) resolved.delete(id);
    for (const alarm of ended) resolved.set(alarm.id, { alarm, at: now });
  }
}

const hasNews = ({ began, ended }: AlarmNews): boolean => began.length + ended.length > 0;

/** Whether the receiver has read a message and said no. One that is busy or away has not. */
function isRefusal(error: unknown): boolean {
  const { status, exitCode, isTooLarge } = asRelightError(error).context;
  if (typeof status !== "number") return exitCode !== undefined || isTooLarge === true;
  return status >= 400 && status <= 500 && status !== 408 && status !== 429;
}

/** Keeps the last news of each alarm, and only the newest of the alarms that have ended. */
function summaryOf(messages: readonly AlarmNews[]): AlarmNews {
  return messages.reduce((earlier, { began, ended }) => {
    const changed = new Set([...began, ...ended].map(({ id }) => id));
    return {
      began: [...earlier.began.filter(({ id }) => !changed.has(id)), ...began],
      ended: [...earlier.ended.filter(({ id }) => !changed.has(id)), ...ended].slice(-alarmsInMessage),
    };
  });
}
