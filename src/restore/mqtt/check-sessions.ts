import { shellCommand } from "../../hints/shell-command.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Context } from "../../system/context.ts";
import { countText, nameList, shortNameList } from "../../text/text.ts";
import type { Findings } from "../plan/fault.ts";
import { readSessions, type SessionRecord } from "./read-sessions.ts";

type Consumer = Pick<ConsumerInfo, "name"> & Partial<Pick<ConsumerInfo, "config">>;

/**
 * Finds MQTT sessions without their consumer, and consumers without their session. A backup reads the two at different
 * times, and the server repairs neither mismatch. Pure.
 */
export function judgeSessions(sessions: readonly SessionRecord[], consumers: readonly Consumer[]): Findings {
  const consumerNamesOf = ({ cons = {} }: SessionRecord): string[] =>
    Object.values(cons).flatMap((consumer) => consumer?.durable_name ?? []);
  const existingNames = new Set(consumers.map(({ name }) => name));
  const owners = new Map(sessions.flatMap((session) => consumerNamesOf(session).map((name) => [name, session])));
  const brokenSessions = sessions.filter(
    (session) => !session.clean && consumerNamesOf(session).some((name) => !existingNames.has(name)),
  );
  const permanentConsumers = consumers.flatMap(({ name, config }) =>
    String(config?.deliver_subject).startsWith("$MQTT.sub.") && !config?.inactive_threshold ? name : [],
  );
  const orphans = permanentConsumers.filter((name) => !owners.has(name));
  const ofCleanSessions = permanentConsumers.filter((name) => owners.get(name)?.clean);
  const remove = (name: string | undefined): string => shellCommand`nats consumer rm ${MqttStream.messages} ${name}`;
  const brokenSessionFault = {
    text: `these MQTT clients have a subscription that receives no messages because its consumer is not in the backup: ${nameList(brokenSessions.map(({ id }) => `"${id}"`))}`,
    hint: "Unsubscribe and resubscribe each affected MQTT client, or connect it once with a clean session.",
  };
  const orphanFault = {
    text: `orphaned consumers (no MQTT session) will make ${MqttStream.messages} grow: ${nameList(orphans)}`,
    hint: `Delete each orphaned consumer, for example: ${remove(orphans[0])}`,
  };
  const cleanNote =
    `clean MQTT sessions left behind ${countText(ofCleanSessions.length, "consumer")} (${shortNameList(ofCleanSessions, 20)}). ` +
    `Each consumer retains messages until its client reconnects with the same ID. If the client is gone, delete the consumer: ${remove(ofCleanSessions[0])}`;
  return {
    faults: [...(brokenSessions.length > 0 ? [brokenSessionFault] : []), ...(orphans.length > 0 ? [orphanFault] : [])],
    notes: ofCleanSessions.length > 0 ? [cleanNote] : [],
  };
}

/** Checks the live sessions. Reports nothing unless both the session and message streams exist. Never throws. */
export async function checkSessions(context: Context, session: Session): Promise<Partial<Findings>> {
  const { api } = session;
  try {
    const sessions = await readSessions(context, session);
    if (!sessions || !(await api.findStream(MqttStream.messages))) return {};
    const { consumers, missing } = await api.consumers(MqttStream.messages);
    return judgeSessions(sessions, [...consumers, ...missing.map((name) => ({ name }))]);
  } catch {
    return { notes: ["failed to check whether each MQTT session has its consumers"] };
  }
}
