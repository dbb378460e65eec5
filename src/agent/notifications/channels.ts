import { logIn, logInAsSystem } from "../../jetstream/accounts/log-in.ts";
import type { AlarmOrigin } from "../../maintenance/overview/alarm.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { jsonWithoutSecrets } from "../../text/without-secrets.ts";
import { userOf } from "../agent-logins.ts";
import type { Receiver } from "../configuration/receiver.ts";
import type { AgentSettings } from "../configuration/settings.ts";
import { resolveSite, type SiteSettings } from "../configuration/site.ts";
import { commandSender } from "./alarm-command.ts";
import type { Answer } from "./exchange.ts";
import { alertmanagerAlerts, plainMessage, type SentNews, slackMessage } from "./messages.ts";
import { knock, publishAlarms, request, wordIn } from "./request.ts";

/** The way to one receiver of alarms. */
export interface Channel {
  /** Stays the same when a person corrects the address. */
  readonly key: string;
  /** For people, without secrets. */
  readonly name: string;
  /** It forgets alarms that are not repeated, so each message has all open alarms in `began`. */
  readonly repeats: boolean;
  /** Releases up to 1.4.0 sent it an alarm for each stream of an incident. */
  readonly listedStreams?: boolean;
  /** Resolves when the receiver has accepted the news. News without alarms tests the way, and alerts nobody. */
  send(news: SentNews): Promise<void>;
}

/** This many alarms fit well into the default `max_payload` of NATS. */
export const alarmsInMessage = 500;

type Publish = (subject: string, message: string) => Promise<void>;

/** A channel for each receiver in the configuration. `publish` sends to a subject of NATS. */
export function channelsOf(
  { slack = [], alertmanager = [], webhook = [], command, subject }: Partial<AgentSettings["alarms"]>,
  origin: AlarmOrigin,
  publish: Publish,
  context: Context = {},
): readonly Channel[] {
  const hooks = (kind: string, all: readonly Receiver[], send: (to: Receiver, news: SentNews) => Promise<void>) =>
    all.map(
      (to, index): Channel => ({
        key: `${kind} ${index}`,
        name: `${kind}${all.length > 1 ? ` ${index + 1}` : ""} (${new URL(to.url).host})`,
        repeats: kind === "Alertmanager",
        listedStreams: kind === "webhook",
        send: (news) => send(to, news),
      }),
    );
  const post = (to: Receiver, content: object): Promise<void> => request(to, { method: "POST", content });
  const publishParts = async (to: string, { began, ended }: SentNews): Promise<void> => {
    for (let from = 0; from < Math.max(1, began.length, ended.length); from += alarmsInMessage) {
      const part = {
        began: began.slice(from, from + alarmsInMessage),
        ended: ended.slice(from, from + alarmsInMessage),
      };
      await publish(to, jsonWithoutSecrets(plainMessage(part, origin)));
    }
  };
  return [
    ...hooks("Slack", slack, (to, news) => {
      if (!isEmpty(news)) return post(to, slackMessage(news, origin));
      return request(to, { method: "POST", content: {}, accepts: lacksOnlyText });
    }),
    ...hooks("Alertmanager", alertmanager, (to, news) =>
      post(alertsOf(to), alertmanagerAlerts(news, origin, new Date(clockOf(context).now()))),
    ),
    // Many webhooks alert somebody at any POST, whatever it says.
    ...hooks("webhook", webhook, (to, news) => (isEmpty(news) ? knock(to) : post(to, plainMessage(news, origin)))),
    ...(command
      ? [{ key: "command", name: "the alarm command", repeats: false, send: commandSender(command, origin) }]
      : []),
    ...(subject === undefined
      ? []
      : [
          {
            key: "subject",
            name: `subject ${subject}`,
            repeats: false,
            listedStreams: true,
            send: (news: SentNews) => publishParts(subject, news),
          },
        ]),
  ];
}

const isEmpty = ({ began, ended }: SentNews): boolean => began.length + ended.length === 0;

/** Slack and Mattermost post no message without text, and answer 400. So they do for a webhook that was revoked. */
const lacksOnlyText = (answer: Answer): boolean =>
  answer.status === 400 &&
  /text|payload/.test(wordIn(answer) ?? "text") &&
  !/invalid[_ ](?:token|webhook)|webhook\.invalid/i.test(answer.reason);

function alertsOf(alertmanager: Receiver): Receiver {
  const url = new URL(alertmanager.url);
  url.pathname = url.pathname.replace(/(?:\/api\/v2\/alerts)?\/*$/, "/api/v2/alerts");
  return { ...alertmanager, url: url.href };
}

/** Connects for each message: as the first user that the file names, or else to the system account. */
export function publishOnce(context: Context, { accounts: [first], site }: AgentSettings): Publish {
  return async (subject, message) => {
    const connection = first
      ? (await logIn(context, { settings: userOf(first).settings() })).api.connection
      : await logInAsSystem(context, { settings: resolveSite(site as SiteSettings).system });
    await publishAlarms(connection, subject, message).finally(() => connection.close());
  };
}
