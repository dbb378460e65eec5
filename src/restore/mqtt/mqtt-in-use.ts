import { isRelightError } from "../../errors.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { MqttStream } from "../../jetstream/mqtt-streams.ts";

/**
 * Whether a server caches MQTT state. It does so from its first MQTT client until it stops, and is subscribed to a
 * consumer of the retained messages meanwhile. Returns false if that stream is missing, and true on any other error.
 */
export function isMqttInUse(api: JetStreamApi): Promise<boolean> {
  return api.consumers(MqttStream.retained).then(
    ({ consumers }) => consumers.some(({ name, push_bound }) => push_bound && name.startsWith(MqttStream.retained)),
    (error: unknown) => !isRelightError(error, "STREAM_NOT_FOUND"),
  );
}
