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
import { alarmsInMessage, type Channel } from "./channels.ts";

interface Queue {
  readonly channel: Channel;
  /** What has not arrived yet. */
  readonly waiting: AlarmNews[];
  /** Ends that have arrived and are still repeated, by the alarm's id, each with the time of its first delivery. */
  readonly resolved: Map<string, { readonly alarm: RaisedAlarm; readonly at: number }>;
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
const mostWaiting = 50;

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
      sending: undefined,
      sentAt: Number.NEGATIVE_INFINITY,
      failure: undefined,
    }));
  }

  /** What the next agent has to send if this one ends now. */
  get unsent(): UnsentAlarms {
    return Object.fromEntries(
      this.#queues.flatMap(({ channel, waiting }) => {
        const news = waiting.filter(({ began, ended }) => began.length + ended.length > 0);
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
    const { began, ended } = changes;
    for (const { text, hint } of began) this.#report("alarm", text, hint);
    for (const alarm of ended) this.#report("alarm-ended", overText(alarm));
    if (began.length + ended.length > 0) this.#tell(changes);
    else this.repeat(changes);
  }

  #tell({ lasting, ...news }: AlarmChanges): void {
    this.#lasting = lasting;
    for (const { waiting } of this.#queues) {
      waiting.push(news);
      // The first message stays, because it may be on its way.
      if (waiting.length > mostWaiting) waiting.push(summaryOf(waiting.splice(1)));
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
      for (let next = waiting[0]; next; next = waiting[0]) {
        await (channel.repeats ? this.#sendAll(queue, next) : channel.send(next));
        waiting.shift();
        queue.sentAt = this.#now();
      }
      if (queue.failure) this.#report("delivered", `${channel.name} has now got the alarms that it had missed`);
      queue.failure = undefined;
    } catch (error) {
      const { message, hint } = asRelightError(error);
      if (queue.failure?.text !== message) {
        this.#report(
          "trouble",
          `${channel.name} was not told of an alarm: ${message}`,
          `${hint} The agent keeps trying.`,
        );
      }
      queue.failure = { at: this.#now(), text: message };
    }
  }

  /** Sends all open alarms, and all that have ended lately. */
  async #sendAll({ channel, resolved }: Queue, { ended }: AlarmNews): Promise<void> {
    for (const { id } of ended) resolved.delete(id);
    await channel.send({
      began: this.#lasting,
      ended: [...[...resolved.values()].map(({ alarm }) => alarm), ...ended],
    });
    const now = this.#now();
    for (const [id, { at }] of resolved) if (now - at >= resolvedMs) resolved.delete(id);
    for (const alarm of ended) resolved.set(alarm.id, { alarm, at: now });
  }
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
