import { shellCommand } from "../../../hints/shell-command.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../../jetstream/capture/own-consumers.ts";
import { formatConsumerNames } from "../../plan/consumer-names.ts";
import type { Fault } from "../../plan/fault.ts";
import type { CodedRemark } from "../../plan/remarks.ts";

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

type Named = readonly { readonly name: string }[];

/** For consumers whose next periodic snapshot will have the position. */
export function awaitsSnapshotNote(consumers: Named): CodedRemark {
  const detail = formatConsumerNames(consumers);
  const text = `do not replace a server in the next 3 minutes: until the next Raft snapshot, a new replica would not get the restored position of ${detail}`;
  return { code: "position-awaits-snapshot", text, detail };
}

/** For consumers that may never get a snapshot while they are idle. Undefined: any of the stream's. */
export function needsStepDownNote(stream: string, consumers: Named | undefined): CodedRemark {
  const detail = consumers ? formatConsumerNames(consumers) : "an idle consumer";
  const name = consumers?.length === 1 ? consumers[0]?.name : "CONSUMER";
  const text =
    `a new replica may not get the restored position of ${detail}. At least 3 minutes before you replace a server, run ` +
    shellCommand`nats consumer cluster step-down ${stream} ${name}`;
  return { code: "position-needs-step-down", text, detail };
}

export function lostPositionFault(before: ConsumerInfo, after: ConsumerInfo): Fault {
  const { stream_name: stream, name } = before;
  return {
    text: `consumer "${name}" lost its restored position in a leader change: it is at sequence ${after.delivered.stream_seq} instead of ${before.delivered.stream_seq}`,
    hint: `Stop its clients, then repeat this command until a replica with the position is the leader: ${shellCommand`nats consumer cluster step-down ${stream} ${name}`}`,
  };
}
