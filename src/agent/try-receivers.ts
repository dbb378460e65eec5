import { RelightError } from "../errors.ts";
import { attempt } from "../maintenance/check/setup-check.ts";
import { type Context, clockOf } from "../system/context.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { channelsOf, publishOnce } from "./notifications/channels.ts";
import { alarmOrigin, type SentAlarm } from "./notifications/messages.ts";
import { knock } from "./notifications/request.ts";

/** Something that the configuration names, and what came of trying it. */
export interface Tried {
  readonly what: string;
  /** "account APP, 38 streams"; of a failure its message. */
  readonly text: string;
  readonly error: RelightError | undefined;
  /** What to do about a gap in the protection that does not keep the agent from running. */
  readonly warning?: string | undefined;
}

const addReceiver =
  "Set `slack`, `alertmanager`, `webhook`, `command` or `subject` under `alarms` in the configuration file.";

/** Empty if somebody gets the alarms. Pure. */
export function missingReceiver({ alarms }: Pick<AgentSettings, "alarms">): readonly Tried[] {
  const { name: _name, link: _link, ...receivers } = alarms;
  if (Object.values(receivers).flat().some(Boolean)) return [];
  return [
    {
      what: "alarms",
      text: "no notification channel is configured, so alarms will not be sent",
      warning: addReceiver,
      error: undefined,
    },
  ];
}

/** `attempt` returns the text of a success. */
export type Attempt = readonly [what: string, attempt: () => Promise<string>];

/** Makes the attempts in turn. Throws only CANCELLED. */
export async function tryAll(context: Context, attempts: readonly Attempt[]): Promise<readonly Tried[]> {
  const tried: Tried[] = [];
  for (const [what, check] of attempts) {
    const { text, error } = await attempt(context, check);
    tried.push({ what, text, error });
  }
  return tried;
}

/** Tries the way to each receiver, and alerts nobody. */
export function receiverChecks(context: Context, settings: AgentSettings, page: string): readonly Attempt[] {
  const { alarms, heartbeat } = settings;
  const channels = channelsOf(alarms, alarmOrigin(settings, page), publishOnce(context, settings));
  const attempts = channels.map(({ key, name, send }, index): Attempt => {
    const isSubject = key === "subject";
    return [
      isSubject ? "alarm subject" : `notification channel ${index + 1}`,
      async () => {
        await send({ began: [], ended: [] }).catch(isSubject ? undefined : failureOf(name));
        if (isSubject) return `the agent has permission to publish to ${alarms.subject}`;
        return `${name} ${key === "command" ? "was found" : "is reachable"}. To test delivery, run \`relight agent test-alarm\``;
      },
    ];
  });
  if (heartbeat === undefined) return attempts;
  const { host } = new URL(heartbeat.url);
  const tryHeartbeat = async (): Promise<string> => {
    // A GET would count as a heartbeat.
    await knock(heartbeat, { ...context, followsAll: true }).catch(failureOf(host));
    return `${host} is reachable`;
  };
  return [...attempts, ["heartbeat", tryHeartbeat]];
}

const failureOf =
  (name: string) =>
  ({ code, message, hint, context }: RelightError): never => {
    throw new RelightError(code, `${name}: ${message}`, { hint, context });
  };

/** Alertmanager waits a while before it passes an alert on, so the test must last. */
const testMs = 5 * 60_000;

/** Sends a real alarm to every receiver. It needs no repository. Throws USAGE if there is no receiver. */
export async function sendTestAlarm(
  context: Context,
  settings: AgentSettings,
  page: string,
): Promise<readonly Tried[]> {
  const channels = channelsOf(settings.alarms, alarmOrigin(settings, page), publishOnce(context, settings));
  if (channels.length === 0) {
    throw new RelightError("USAGE", "no notification channel is configured", {
      hint: addReceiver,
    });
  }
  const now = clockOf(context).now();
  const since = new Date(now).toISOString();
  const alarm: SentAlarm = {
    id: `test ${since}`,
    kind: "test",
    account: null,
    stream: null,
    since,
    until: new Date(now + testMs).toISOString(),
    text: "this is a test alarm from Relight",
    hint: "No action is required. This test was sent by `relight setup` or `relight agent test-alarm`.",
  };
  const deliveries = channels.map(({ key, name, send }): Attempt => {
    // A script may end with 0 although it has reached nobody.
    const text = key === "command" ? "exited with code 0. Check that the notification arrived" : "test alarm accepted";
    return [name, () => send({ began: [alarm], ended: [] }).then(() => text)];
  });
  return await tryAll(context, deliveries);
}
