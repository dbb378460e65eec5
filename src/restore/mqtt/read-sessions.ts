import { captureStream } from "../../jetstream/capture/capture-stream.ts";
import { passingTo } from "../../jetstream/capture/passing-to.ts";
import { MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Context } from "../../system/context.ts";

/** A message of `$MQTT_sess`. */
export interface SessionRecord {
  readonly id?: string;
  readonly clean?: boolean;
  /** Its consumers on `$MQTT_msgs`, by subscription. */
  readonly cons?: Readonly<Record<string, { readonly durable_name?: string } | null>>;
}

/** Undefined if their stream does not exist. Throws what reading a stream throws, and if a record is no JSON. */
export async function readSessions(
  { signal }: Context,
  { api, dedicate }: Session,
): Promise<SessionRecord[] | undefined> {
  const info = await api.findStream(MqttStream.sessions);
  if (!info) return undefined;
  const texts: string[] = [];
  const decoder = new TextDecoder();
  const reading = passingTo(({ payload }) => texts.push(decoder.decode(payload)), info, dedicate);
  if (info.state.messages > 0)
    await captureStream(api, info, { ...reading, signal, inboxPrefix: api.inboxPrefix, sparesConsumer: true });
  return texts.map((text) => JSON.parse(text));
}
