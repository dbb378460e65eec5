import { shellCommand } from "../../../hints/shell-command.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../../jetstream/capture/own-consumers.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import type { Fault } from "../../plan/fault.ts";
import { pullsPerRound } from "./send-void-pulls.ts";

// The decisions of `persistPositions`. All are pure.

const lastActive = (position: object): string | undefined => (position as { last_active?: string }).last_active;

/** Whether a replica that starts without any state would be at another position. */
export function hasPositionToLose({ cluster, config, delivered }: ConsumerInfo): boolean {
  const isAtStart = (config.deliver_policy ?? "all") === "all" && delivered.stream_seq === 0;
  return (cluster?.replicas ?? []).length > 0 && !isAtStart && !isOwnConsumer(config);
}

/** With the other ack policies, an ack either moves the position or does not enter the Raft log. */
export const logsEmptyAcks = ({ config }: ConsumerInfo): boolean => config.ack_policy === "explicit";

/**
 * Whether pulls that deliver nothing are harmless. For each of them the leader takes its next message and puts it back.
 * That reorders redeliveries, and drops an entry from the list of deliver policy `last_per_subject`. A pull could also take
 * a priority group's pin, or the last slot of `max_waiting` from a client.
 */
export function takesVoidPulls({ config, num_ack_pending, num_waiting }: ConsumerInfo): boolean {
  const hasFreeSlots = Number(config.max_waiting) - num_waiting >= 2 * pullsPerRound;
  const isPlain = config.deliver_policy !== "last_per_subject" && (config.priority_policy ?? "none") === "none";
  return !config.deliver_subject && num_ack_pending === 0 && hasFreeSlots && isPlain;
}

/**
 * A leader that has led since before a scale-up does not replicate pulls, until the next election (`setLeader` on 2.12).
 * The name of the Raft group keeps the number of replicas that the consumer was created with.
 */
export const wasCreatedReplicated = ({ cluster }: ConsumerInfo): boolean =>
  /^C-R[2-9]/.test((cluster as { raft_group?: string } | undefined)?.raft_group ?? "");

/**
 * An ack's subject names no domain or account, so its answer may come from another consumer with the same name. Only the
 * consumer's own time of the last ack shows that it was reached. A new leader may have missed some of the acks.
 */
export function hasReceivedAcks(before: ConsumerInfo, after: ConsumerInfo): boolean {
  const hasSameLeader = before.cluster?.leader === after.cluster?.leader;
  return hasSameLeader && lastActive(after.ack_floor) !== lastActive(before.ack_floor);
}

/**
 * Whether a client has pulled or received a message since the restore. That has added to the Raft log, so no step-down is
 * needed. It would also drop the acks that are in flight.
 */
export const hasLogEntries = ({ delivered, num_waiting }: ConsumerInfo): boolean =>
  num_waiting > 0 || lastActive(delivered) !== undefined;

/** Whether the consumer has started over or skipped its backlog. Clients and the stream's limits may move it forward. */
export function hasLostPosition(before: ConsumerInfo, after: ConsumerInfo, firstSequence: number): boolean {
  const { consumer_seq: deliveries, stream_seq: sequence } = after.delivered;
  if (deliveries < before.delivered.consumer_seq || sequence < before.ack_floor.stream_seq) return true;
  const hasMovedWithoutDelivery =
    deliveries === before.delivered.consumer_seq && sequence > before.delivered.stream_seq;
  return hasMovedWithoutDelivery && after.num_pending < before.num_pending && sequence >= firstSequence;
}

export type Named = readonly { readonly name: string }[];

/** `reason` says why the replicas cannot be relied on. */
export const replicasFault = (stream: string, reason: string): Fault => ({
  text: `the stream may not survive the loss of a server yet: ${reason}`,
  hint: `Start any server that is down. Do not stop or replace the others until every replica is current in: ${shellCommand`nats stream info ${stream}`}`,
});

/** For consumers whose next periodic snapshot will have the position. */
export const awaitsSnapshotFault = (consumers: Named): Fault => ({
  text: `the restored position of ${formatConsumerNames(consumers)} is not durable yet: a new replica would not get it`,
  hint: "Do not replace a server in the next 3 minutes.",
});

/** For consumers that may never get a snapshot while they are idle. Undefined: any of the stream's. */
export function needsStepDownFault(stream: string, consumers: Named | undefined): Fault {
  const name = consumers?.length === 1 ? consumers[0]?.name : "CONSUMER";
  return {
    text: `a new replica may not get the restored position of ${consumers ? formatConsumerNames(consumers) : "an idle consumer"}`,
    hint: `At least 3 minutes before you replace a server, run: ${shellCommand`nats consumer cluster step-down ${stream} ${name}`}`,
  };
}

export function lostPositionFault(before: ConsumerInfo, after: ConsumerInfo): Fault {
  const { stream_name: stream, name } = before;
  return {
    text: `consumer "${name}" lost its restored position in a leader change: it is at sequence ${after.delivered.stream_seq} instead of ${before.delivered.stream_seq}`,
    hint: `Stop its clients, then repeat this command until a replica with the position is the leader: ${shellCommand`nats consumer cluster step-down ${stream} ${name}`}`,
  };
}
