import { MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";

/** Meant to exceed the messages of QoS 2 that arrive while a backup reads MQTT's streams. */
const gap = 100_000;

/**
 * How many sequences a restored stream skips for MQTT. The backup of `$MQTT_msgs` can be later than that of
 * `$MQTT_qos2in`, and then has the IDs of the next sequences. The server would drop those messages as duplicates. Pure.
 */
export const mqttGap = (stream: string, version: ServerVersion): number =>
  stream === MqttStream.incoming && versionRules(version).numbersQos2Messages ? gap : 0;
