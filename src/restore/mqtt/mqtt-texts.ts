import { shellCommand } from "../../hints/shell-command.ts";
import { mqttPattern } from "../../jetstream/mqtt-streams.ts";
import type { Fault } from "../plan/fault.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import type { MqttDecision } from "./decide-mqtt.ts";

/** Where the streams are restored from: a snapshot or a time of a repository, or a directory for each. */
export type MqttBackup =
  | { readonly moment: string; readonly account: string | undefined }
  | { readonly directories: readonly string[] };

const reasons = {
  merge: "the streams of MQTT cannot be merged: devices would not get their queued messages",
  part: "MQTT is in use, so its streams can only be restored together",
  connected: "MQTT clients are connected, and the server would delete restored sessions when they leave",
} as const;

/** Only the last of several streams gets the steps. Pure. */
export function mqttRefusal(reason: NonNullable<MqttDecision["refusal"]>, backup: MqttBackup | undefined): Refusal {
  return {
    code: "mqtt",
    text: reasons[reason],
    hint: backup ? steps(backup) : "The steps for all streams of MQTT follow.",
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
    "Replace all of them. That gives up the sessions and messages since that backup. A safety backup keeps only what the streams have now.",
    '1. Keep the devices away: restart every server that has an "mqtt" block without that block.',
    `2. Replace ${"moment" in backup ? "the streams" : `each ${mqttPattern} stream from its directory`}:`,
    ...commands.map((command) => `   ${command}`),
    "3. Restart those servers with the block. In a cluster, one at a time is enough.",
  ].join("\n         ");
}

/** `isClustered`: the account's streams are in a cluster. Pure. */
export const restartFault = (isClustered: boolean): Fault => ({
  text: `MQTT does not work until ${isClustered ? "its servers have" : "the server has"} been restarted: a server keeps sessions and retained messages in memory`,
  hint:
    (isClustered
      ? "Once `relight cluster verify` finds the replicas equal, restart every server that accepts MQTT clients. One at a time is enough, if no device can reach a server before its restart."
      : "Restart the server.") +
    " A device that is connected before then can damage the restored sessions. If one was, keep the devices away, and replace the streams again.",
});

/** Streams that were deleted from a running server leave no sign of that. */
export const restartNote = "if a server has had an MQTT client since it started, restart that server";
