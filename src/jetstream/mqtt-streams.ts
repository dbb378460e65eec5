/** The streams in which the server's own MQTT keeps the state of an account. nats-server 2.9 has no QoS 2. */
export const MqttStream = {
  /** A record for each session, which names the session's consumers. */
  sessions: "$MQTT_sess",
  /** An interest stream, with a consumer for each subscription of QoS 1 or 2. */
  messages: "$MQTT_msgs",
  /** Each server that holds MQTT's state in memory reads it through a push consumer. */
  retained: "$MQTT_rmsgs",
  /** Messages of QoS 2 that their publishers have not released yet. */
  incoming: "$MQTT_qos2in",
  /** The releases of QoS 2 that subscribers have not confirmed yet. */
  outgoing: "$MQTT_out",
} as const;

/** Selects them in a command. */
export const mqttPattern = "$MQTT_*";

const names: ReadonlySet<string> = new Set(Object.values(MqttStream));

export const isMqttStream = (name: string): boolean => names.has(name);
