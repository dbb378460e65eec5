import { hourMs } from "../../duration.ts";
import type { AlarmChanges, AlarmKind, AlarmNews, RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { visibleText } from "../../visible-text.ts";

/** Longer messages are cut by Slack, and read by nobody. */
const linesShown = 20;

/** For an incoming webhook of Slack, and of what understands the same, such as Mattermost. */
export function slackMessage({ began, ended }: AlarmNews): object {
  const lines = [
    ...began.map(({ text, cure }) => `:red_circle: ${escaped(text)}\n      ${escaped(cure)}`),
    ...ended.map(({ text }) => `:white_check_mark: over: ${escaped(text)}`),
  ];
  const more = lines.length - linesShown;
  return { text: [...lines.slice(0, linesShown), ...(more > 0 ? [`and ${more} more`] : [])].join("\n") };
}

/** Names of streams must not become links or mentions. */
const escaped = (text: string): string =>
  visibleText(text).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");

/** These can wait until the morning; deploy/prometheus says the same. */
export const lesser: readonly AlarmKind[] = ["slow-restore", "no-drill", "no-verification", "no-copy", "no-retention"];

/** An alert that is not repeated ends by itself, so this is longer than the agent's pause between two repetitions. */
const alertMs = hourMs;

/** For `/api/v2/alerts` of Prometheus' Alertmanager: all alarms that last, and those that ended. */
export function alertmanagerAlerts({ lasting, ended }: AlarmChanges, now: Date): readonly object[] {
  const alert = ({ id, kind, account, stream, text, cure, since }: RaisedAlarm, endsAt: string): object => ({
    labels: {
      ...{ alertname: `Relight ${kind}`, severity: lesser.includes(kind) ? "warning" : "critical" },
      // Alertmanager treats equal labels as one alert, so the end of one alarm would end the others.
      alarm: visibleText(id),
      ...(account === null ? {} : { account: visibleText(account) }),
      ...(stream === null ? {} : { stream: visibleText(stream) }),
    },
    annotations: { summary: visibleText(text), description: visibleText(cure) },
    ...{ startsAt: since, endsAt },
  });
  const open = new Set(lasting.map(({ id }) => id));
  return [
    ...lasting.map((alarm) => alert(alarm, new Date(now.getTime() + alertMs).toISOString())),
    ...ended.filter(({ id }) => !open.has(id)).map((alarm) => alert(alarm, now.toISOString())),
  ];
}

/** For other webhooks, and for NATS. The sentences are for people, and the other fields hold the exact names. */
export function plainMessage({ began, ended }: AlarmNews): object {
  const shown = (one: RaisedAlarm): RaisedAlarm => ({
    ...one,
    text: visibleText(one.text),
    cure: visibleText(one.cure),
  });
  return { type: "alarms", began: began.map(shown), ended: ended.map(shown) };
}
