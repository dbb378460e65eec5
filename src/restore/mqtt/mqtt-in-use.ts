import { isRelightError } from "../../errors.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { MqttStream } from "../../jetstream/mqtt-streams.ts";

/**
 * Whether a server holds MQTT's state in memory. It does from its first MQTT client until it stops, and for so long it
 * listens to a consumer of the retained messages. Without that stream nothing shows it. Never throws.
 */
export function isMqttInUse(api: JetStreamApi): Promise<boolean> {
  return api.consumers(MqttStream.retained).then(
    ({ consumers }) => consumers.some(({ name, push_bound }) => push_bound && name.startsWith(MqttStream.retained)),
    (error: unknown) => !isRelightError(error, "STREAM_NOT_FOUND"),
  );
}
