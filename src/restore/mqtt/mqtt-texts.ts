import { shellCommand } from "../../hints/shell-command.ts";
import { mqttPattern } from "../../jetstream/mqtt-streams.ts";
import type { Fault } from "../plan/fault.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import type { MqttDecision } from "./decide-mqtt.ts";

/** Where the streams are restored from: a snapshot or a time of a repository, or a directory for each. */
export type MqttBackup =
  { readonly moment: string; readonly account: string | undefined } | { readonly directories: readonly string[] };

const reasons = {
  merge: "MQTT streams cannot be merged, because devices would not receive their queued messages",
  part: "MQTT is in use, so all MQTT streams must be restored together",
  connected: "MQTT clients are connected, and the server would delete restored sessions when the clients disconnect",
} as const;

/** Pass `backup` only for the last refused stream. Its hint lists the steps, and the others refer to it. Pure. */
export function mqttRefusal(reason: NonNullable<MqttDecision["refusal"]>, backup: MqttBackup | undefined): Refusal {
  return {
    code: "mqtt",
    text: reasons[reason],
    hint: backup ? steps(backup) : "Follow the steps below to restore all MQTT streams.",
  };
}

function steps(backup: MqttBackup): string {
  const commands =
    "moment" in backup
      ? [
          shellCommand`relight restore ${backup.moment} ${backup.account ? `${backup.account}/${mqttPattern}` : mqttPattern} --if-exists replace`,
        ]
      : backup.directories.map((directory) => shellCommand`relight stream restore ${directory} --if-exists replace`);
  return [
    "Replace all MQTT streams. This discards sessions and messages created after the backup. A safety backup saves only the streams' current contents.",
    '1. Disable MQTT: remove the "mqtt" block from each server configuration and restart the servers.',
    `2. Replace ${"moment" in backup ? "the streams" : `each ${mqttPattern} stream from its directory`}:`,
    ...commands.map((command) => `   ${command}`),
    "3. Add the block back and restart the servers. In a cluster, a rolling restart is enough.",
  ].join("\n         ");
}

/** `isClustered`: the account's streams are in a cluster. Pure. */
export const restartFault = (isClustered: boolean): Fault => ({
  text: `MQTT will not work until you restart the ${isClustered ? "servers" : "server"}, because sessions and retained messages are cached in memory`,
  hint:
    (isClustered
      ? "Wait until `relight cluster verify` reports matching replicas, then restart every server that accepts MQTT clients. A rolling restart is enough if devices can only reach restarted servers."
      : "Restart the server.") +
    " A device that connects before the restart can corrupt the restored sessions. If any device did, block MQTT connections and replace the streams again.",
});

/** For when MQTT seems unused. If its streams were deleted, a server may still cache their state without any sign. */
export const restartNote = "restart every server that an MQTT client has connected to since its last restart";
