import { hostname } from "node:os";
import { withCure } from "../../hints/released-field.ts";
import { type AlarmKind, type AlarmOrigin, overText, type RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { countText, timeText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { hourMs } from "../../time/duration.ts";
import type { AgentSettings } from "../configuration/settings.ts";
import { severityOf } from "../severity.ts";

/** `served`: the address at which this agent serves its page. `siteName`: set if other sites may share the receivers. */
export function alarmOrigin(settings: AgentSettings, served: string, siteName = settings.siteName): AlarmOrigin {
  const { alarms, repository, accounts, site } = settings;
  const host = hostname();
  // Many installations have the same path, so the account is part of the name.
  const who = `${site?.allAccounts ? "all accounts" : accounts[0]?.label}${siteName ? ` of site ${siteName}` : ""}`;
  return {
    installation: alarms.name ?? `${who} to ${repository.repository}`,
    host,
    // Nobody can follow a link to "all addresses".
    page: alarms.link ?? served.replace(/\/\/(?:0\.0\.0\.0|\[::\]):/, `//${host}:`),
  };
}

/** The name of an agent's installation without the site that it has found by itself. */
export const alarmSender = (settings: AgentSettings): string => alarmOrigin(settings, "").installation;

/** A real alarm, or that of `relight agent test-alarm`. */
export type SentAlarm = Omit<RaisedAlarm, "kind"> & { readonly kind: AlarmKind | "test" };

export interface SentNews {
  readonly began: readonly SentAlarm[];
  readonly ended: readonly SentAlarm[];
}

/** Longer messages are cut by Slack, and read by nobody. The sizes are characters, and leave room for the last lines. */
const most = { alarms: 20, all: 3_000, text: 1_200, hint: 1_600, name: 200 };
const askStatus = "For next steps, open the web UI or run `relight status`.";

/** For an incoming webhook of Slack, and of what understands the same, such as Mattermost. It is under 4,000 characters. */
export function slackMessage({ began, ended }: SentNews, { installation, host, page }: AlarmOrigin): object {
  // A phone shows only the first line.
  const all = [...urgentFirst(began), ...ended];
  const lineOf = (alarm: SentAlarm, index: number, shown: readonly SentAlarm[]): string => {
    if (index >= began.length)
      return `:white_check_mark: ${within(overText(alarm), most.text)} (started ${timeText(alarm.since)})`;
    const mark = severityOf(alarm) === "critical" ? ":red_circle:" : ":warning:";
    const isHintNext = index + 1 < began.length && shown[index + 1]?.hint === alarm.hint;
    // A command that is cut would do something else.
    const hint = escaped(alarm.hint).length > most.hint ? askStatus : escaped(alarm.hint);
    return `${mark} ${within(alarm.text, most.text)}${isHintNext ? "" : `\n      ${hint}`}`;
  };
  let lines = all.slice(0, most.alarms).map(lineOf);
  while (lines.join("\n").length > most.all) lines = all.slice(0, lines.length - 1).map(lineOf);
  const more = all.length - lines.length;
  const [who, where, link] = [installation, host, page].map((text) => within(text, most.name));
  const from = `Sent by Relight (${who}) on ${where}: <${link}|Open the web UI>`;
  return { text: [...lines, ...(more > 0 ? [`${countText(more, "more alarm")} not shown`] : []), from].join("\n") };
}

const urgentFirst = (alarms: readonly SentAlarm[]): readonly SentAlarm[] =>
  alarms.toSorted((a, b) => severityOf(a).localeCompare(severityOf(b)));

function within(text: string, length: number): string {
  const whole = escaped(text);
  return whole.length > length ? `${whole.slice(0, length).toWellFormed()} ...` : whole;
}

/** Stands in for news that a receiver refuses. It has only counts, and the id of the worst alarm. Pure. */
export function shortForm({ began, ended }: SentNews): SentNews {
  const short = (alarms: readonly SentAlarm[]): readonly SentAlarm[] =>
    urgentFirst(alarms)
      .slice(0, 1)
      .map(({ id, kind, code, since, until }) => {
        const text = `${countText(alarms.length, "alarm")} (${kind}); details omitted because this channel rejected the full notification`;
        return { id, kind, ...(code && { code }), since, until, text, hint: askStatus, account: null, stream: null };
      });
  return { began: short(began), ended: short(ended) };
}

/** Names of streams must not become links or mentions. */
const escaped = (text: string): string =>
  visibleText(text).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");

/** An alert that is not repeated ends by itself. It must outlast the restart of an agent. */
const alertMs = hourMs;

/** For `/api/v2/alerts` of Prometheus' Alertmanager. `began`: all open alarms. */
export function alertmanagerAlerts({ began, ended }: SentNews, origin: AlarmOrigin, now: Date): readonly object[] {
  const alert = (alarm: SentAlarm, endsInMs: number): object => {
    const { id, kind, account, accountName, stream, text, hint, cause, since } = alarm;
    return {
      labels: {
        alertname: `Relight ${kind}`,
        severity: severityOf(alarm),
        // Alertmanager treats equal labels as one alert, so the end of one alarm would end the others.
        installation: visibleText(origin.installation),
        alarm: visibleText(id),
        ...(account === null ? {} : { account: visibleText(account) }),
        ...(accountName === undefined ? {} : { account_name: visibleText(accountName) }),
        ...(stream === null ? {} : { stream: visibleText(stream) }),
      },
      annotations: {
        summary: visibleText(text),
        description: visibleText(hint),
        host: origin.host,
        page: origin.page,
        ...(cause === undefined ? {} : { cause: visibleText(cause) }),
      },
      generatorURL: origin.page,
      // The store's clock may be ahead, and Alertmanager refuses an alert that ends before it starts.
      startsAt: new Date(Math.min(Date.parse(since), now.getTime())).toISOString(),
      endsAt: new Date(now.getTime() + endsInMs).toISOString(),
    };
  };
  const open = new Set(began.map(({ id }) => id));
  return [
    ...began.map((one) => alert(one, one.kind === "test" ? Date.parse(one.until ?? "") - now.getTime() : alertMs)),
    ...ended.filter(({ id }) => !open.has(id)).map((one) => alert(one, 0)),
  ];
}

/** An alarm for programs. The sentences are for people, and the other fields hold the exact names. */
export const plainAlarm = ({ toldAs: _toldAs, witnesses: _witnesses, ...one }: SentAlarm): object => ({
  ...withCure({ ...one, hint: visibleText(one.hint) }),
  severity: severityOf(one),
  text: visibleText(one.text),
  ...(one.cause === undefined ? {} : { cause: visibleText(one.cause) }),
});

/** For other webhooks, and for NATS. */
export const plainMessage = ({ began, ended }: SentNews, origin: AlarmOrigin): object => ({
  type: "alarms",
  ...origin,
  began: began.map(plainAlarm),
  ended: ended.map(plainAlarm),
});
