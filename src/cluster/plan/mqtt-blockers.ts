import { shellCommand } from "../../hints/shell-command.ts";
import { isMqttStream, mqttPattern } from "../../jetstream/mqtt-streams.ts";
import type { Blocker } from "./cluster-plan.ts";
import type { LostStream } from "./find-lost-streams.ts";

/**
 * Blocks the restore of an MQTT stream that exists and has a leader. MQTT streams must be replaced together, but a
 * recovery restores one stream at a time. Undefined for other streams, and when resuming an interrupted restore
 * (`cutOff`). Pure.
 */
export function mqttBlockers({ account, name, key, stub, health, cutOff }: LostStream): readonly Blocker[] | undefined {
  if (!isMqttStream(name) || !stub || !health?.leader || cutOff) return undefined;
  const command = shellCommand`relight restore latest ${account}/${mqttPattern} --if-exists merge`;
  const text = "MQTT streams must be replaced together, which requires a server restart";
  const hint =
    `If the MQTT streams are already restored, pass ${shellCommand`--accept ${key}`}. ` +
    `Otherwise, get the restore steps with: ${command}`;
  return [{ code: "mqtt", text, hint }];
}
