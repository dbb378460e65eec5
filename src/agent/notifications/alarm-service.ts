import type { AlarmChanges, AlarmNews, UnsentAlarms } from "../../maintenance/overview/alarm.ts";
import { visibleJson } from "../../visible-text.ts";
import type { AgentSettings } from "../configuration/settings.ts";
import type { Report } from "../job-context.ts";
import { alertmanagerAlerts, plainMessage, slackMessage } from "./messages.ts";
import { request } from "./request.ts";

interface Channel {
  /** Stays the same when a person corrects the address. */
  readonly key: string;
  /** For people, without secrets. */
  readonly name: string;
  readonly send: (news: AlarmNews) => Promise<void>;
  /** It forgets alarms that are not repeated. */
  readonly repeats?: true;
  /** What has not arrived yet. */
  readonly waiting: AlarmNews[];
  /** What is being sent now. */
  sending: Promise<void> | undefined;
  /** When it failed last; undefined: it works. */
  failedAt: number | undefined;
}

/** How often open alarms are sent again to receivers that forget them. */
const repeatEveryMs = 10 * 60_000;
const retryMs = 10_000;
/** A receiver that has missed more messages gets a summary instead. */
const mostWaiting = 50;
/** This many alarms fit well into the default `max_payload` of NATS. */
const alarmsInMessage = 500;

/** Sends alarms to all receivers in the background, and retries until they arrive. */
export class AlarmService {
  readonly #channels: readonly Channel[];
  readonly #report: Report;
  #lasting: AlarmChanges["lasting"] = [];
  #repeatedAt = Number.NEGATIVE_INFINITY;

  /** `publish`: sends to a subject of NATS. */
  constructor(
    { slack = [], alertmanager = [], webhook = [], subject }: AgentSettings["alarms"],
    publish: (subject: string, message: string) => Promise<void>,
    report: Report,
  ) {
    this.#report = report;
    const channel = (key: string, name: string, send: Channel["send"]): Channel => ({
      ...{ key, name, send, waiting: [], sending: undefined, failedAt: undefined },
    });
    const hooks = (kind: string, urls: readonly string[], body: (news: AlarmNews) => object): readonly Channel[] =>
      urls.map((url, index) => channel(`${kind} ${index}`, nameOf(kind, url), (news) => post(url, body(news))));
    const alertUrls = alertmanager.map((url) => `${url.replace(/\/$/, "")}/api/v2/alerts`);
    const alerts = (news: AlarmNews): object => alertmanagerAlerts({ ...news, lasting: this.#lasting }, new Date());
    const publishParts = async (to: string, { began, ended }: AlarmNews): Promise<void> => {
      for (let from = 0; from < Math.max(began.length, ended.length); from += alarmsInMessage) {
        const end = from + alarmsInMessage;
        await publish(to, visibleJson(plainMessage({ began: began.slice(from, end), ended: ended.slice(from, end) })));
      }
    };
    this.#channels = [
      ...hooks("Slack", slack, slackMessage),
      ...hooks("Alertmanager", alertUrls, alerts).map((one): Channel => ({ ...one, repeats: true })),
      ...hooks("webhook", webhook, plainMessage),
      ...(subject === undefined
        ? []
        : [channel("subject", `subject ${subject}`, (news) => publishParts(subject, news))]),
    ];
  }

  /** What the next agent has to send if this one ends now. */
  get unsent(): UnsentAlarms {
    return Object.fromEntries(
      this.#channels.flatMap(({ key, waiting }) => {
        const news = waiting.filter(({ began, ended }) => began.length + ended.length > 0);
        return news.length > 0 ? [[key, news]] : [];
      }),
    );
  }

  /** Queues what the last agent could not deliver. */
  takeOver(unsent: UnsentAlarms): void {
    for (const { key, waiting } of this.#channels) waiting.push(...(unsent[key] ?? []));
  }

  tell({ lasting, ...news }: AlarmChanges): void {
    this.#lasting = lasting;
    for (const { waiting } of this.#channels) {
      waiting.push(news);
      // The first message stays, because it may be on its way.
      if (waiting.length > mostWaiting) waiting.push(summaryOf(waiting.splice(1)));
    }
    this.#send();
  }

  /** Call this regularly. It retries failed messages, and repeats open alarms for Alertmanager. */
  repeat({ lasting }: Pick<AlarmChanges, "lasting">): void {
    this.#lasting = lasting;
    if (performance.now() - this.#repeatedAt > repeatEveryMs) {
      this.#repeatedAt = performance.now();
      for (const { repeats, waiting } of this.#channels) {
        if (repeats && lasting.length > 0 && waiting.length === 0) waiting.push({ began: [], ended: [] });
      }
    }
    this.#send();
  }

  /** Resolves when what is being sent now has arrived or failed. */
  async settled(): Promise<void> {
    await Promise.all(this.#channels.map(({ sending }) => sending));
  }

  #send(): void {
    for (const channel of this.#channels) {
      const isSoon = performance.now() - (channel.failedAt ?? Number.NEGATIVE_INFINITY) < retryMs;
      if (channel.sending || isSoon || channel.waiting.length === 0) continue;
      channel.sending = this.#sendWaiting(channel).finally(() => {
        channel.sending = undefined;
      });
    }
  }

  async #sendWaiting(channel: Channel): Promise<void> {
    const { name, waiting } = channel;
    try {
      for (let next = waiting[0]; next; next = waiting[0]) {
        await channel.send(next);
        waiting.shift();
      }
      channel.failedAt = undefined;
    } catch (error) {
      if (channel.failedAt === undefined) {
        this.#report("trouble", `${name} was not told of an alarm: ${(error as Error).message}`);
      }
      channel.failedAt = performance.now();
    }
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

const nameOf = (kind: string, url: string): string => `${kind} (${new URL(url).host})`;

async function post(url: string, content: object): Promise<void> {
  await request(url, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: visibleJson(content),
  });
}
