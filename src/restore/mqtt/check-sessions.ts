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
 * A backup reads sessions and consumers at different moments, and the server repairs neither a session without its
 * consumer nor a consumer without its session. Pure.
 */
export function judgeSessions(sessions: readonly SessionRecord[], consumers: readonly Consumer[]): Findings {
  const namesIn = ({ cons = {} }: SessionRecord): string[] =>
    Object.values(cons).flatMap((one) => one?.durable_name ?? []);
  const there = new Set(consumers.map(({ name }) => name));
  const owners = new Map(sessions.flatMap((session) => namesIn(session).map((name) => [name, session])));
  const deaf = sessions.filter((one) => !one.clean && namesIn(one).some((name) => !there.has(name)));
  const lasting = consumers.flatMap(({ name, config }) =>
    String(config?.deliver_subject).startsWith("$MQTT.sub.") && !config?.inactive_threshold ? name : [],
  );
  const orphans = lasting.filter((name) => !owners.has(name));
  const ofClean = lasting.filter((name) => owners.get(name)?.clean);
  const remove = (name: string | undefined): string => shellCommand`nats consumer rm ${MqttStream.messages} ${name}`;
  const deafFault = {
    text: `these MQTT clients have a subscription that receives no messages because its consumer is not in the backup: ${nameList(deaf.map(({ id }) => `"${id}"`))}`,
    hint: "Unsubscribe and resubscribe each affected MQTT client, or connect it once with a clean session.",
  };
  const orphanFault = {
    text: `orphaned consumers (no MQTT session) will make ${MqttStream.messages} grow: ${nameList(orphans)}`,
    hint: `Delete each orphaned consumer, for example: ${remove(orphans[0])}`,
  };
  const cleanNote =
    `clean MQTT sessions left behind ${countText(ofClean.length, "consumer")} (${shortNameList(ofClean, 20)}). ` +
    `Each consumer retains messages until its client reconnects with the same ID. If the client is gone, delete the consumer: ${remove(ofClean[0])}`;
  return {
    faults: [...(deaf.length > 0 ? [deafFault] : []), ...(orphans.length > 0 ? [orphanFault] : [])],
    notes: ofClean.length > 0 ? [cleanNote] : [],
  };
}

/** It finds nothing until both streams are back. Never throws. */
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
