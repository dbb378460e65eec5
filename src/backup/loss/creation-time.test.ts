import { decisionTable } from "../../../test/support/decision-table.ts";
import { hour, sequences, sketchInfo, sketchRecord } from "../../../test/support/sketch-backup.ts";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import type { StreamConfig, StreamState } from "../../jetstream/api-types.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { hasResetCreation, hasSameCreation, type StreamEvidence } from "./creation-time.ts";
import { lossBetween } from "./loss-between.ts";

interface Sketch extends Pick<StreamEvidence, "server" | "consumers"> {
  readonly config?: Partial<StreamConfig>;
  readonly backup?: Partial<StreamRecord>;
  readonly state?: Partial<StreamState>;
}

/** The backup of hour 8 has the messages 1 to 100. The stream has 101 to 200, and claims to be from hour 9. */
function sketch({ config: settings = {}, backup, state: changes, ...evidence }: Sketch) {
  const { config, state } = sketchInfo(101, 200, settings);
  const current = { ...state, first_ts: hour(10), last_ts: hour(11), ...changes };
  const info = { config, created: hour(9), ts: hour(12), state: current };
  const live = sequences(current.first_seq, current.last_seq);
  const record = sketchRecord({ config, serverVersion: "2.12.8", serverId: "first", segments: [], ...backup });
  return [record, { info, live, at: hour(12), server: { id: "third" }, isRestored: false, ...evidence }] as const;
}

const capped = { max_msgs: 100 };
const queue = { retention: "workqueue" } as const;
const drained = { messages: 0, first_seq: 101, last_seq: 100, last_ts: hour(7) };

/** A queue whose consumer has moved from sequence 90 to 150, and has these counts of deliveries. */
const withWorker = (before: number, deliveries: number, { created = 9 * 60, config = {} } = {}): Sketch => ({
  config: queue,
  backup: { consumers: [sketchConsumer({ position: 90, deliveries: before, config })] },
  consumers: [sketchConsumer({ created, position: 150, deliveries, config })],
});

decisionTable("only restarts changed the creation time", (stream: Sketch) => hasResetCreation(...sketch(stream)), {
  "if a limit has removed the old messages": [{ config: capped }, true],
  "not if it explains only some": [{ config: { max_msgs: 101 } }, false],
  "not without a limit": [{}, false],
  "not without a restart": [{ config: capped, server: { id: "first" } }, false],
  "also if the process is unknown": [{ config: capped, server: {}, backup: { serverId: undefined } }, true],
  "also if a leaf node showed no patch": [{ config: capped, backup: { serverVersion: "2.10.x" } }, true],
  "not after a backup of 2.14": [{ config: capped, backup: { serverVersion: "2.14.0" } }, false],
  "not in a cluster": [{ config: capped, server: { isClustered: true } }, false],
  "not with replicas": [{ config: { ...capped, num_replicas: 3 } }, false],
  "not in memory": [{ config: { ...capped, storage: "memory" } }, false],
  "not if the time went back": [{ config: capped, backup: { created: hour(10) } }, false],
  "not for a queue without evidence": [{ config: queue }, false],
  "not if a message only predates the reported time": [{ config: queue, state: { first_ts: hour(8) } }, false],
  "if the last message is that of the backup": [{ config: queue, state: drained }, true],
  "not if it has a zero time": [{ config: queue, state: { ...drained, last_ts: "0001-01-01T00:00:00Z" } }, false],
  "not if it is mirrored": [{ config: { ...queue, mirror: { name: "ORIGIN" } }, state: drained }, false],
  "not if the sequence dropped": [{ config: queue, state: { ...drained, last_seq: 99 } }, false],
  "not if sequences are reused": [{ ...withWorker(95, 155), state: { first_seq: 100 } }, false],
  "if a consumer has its old creation time": [withWorker(90, 150, { created: 0 }), true],
  "if a consumer still counts its old redeliveries": [withWorker(95, 155), true],
  "not if it has lost them": [withWorker(95, 150), false],
  "not if it never had any": [withWorker(90, 150), false],
  "not if a filter causes the offset": [withWorker(80, 140, { config: { filter_subject: "a" } }), false],
  "not if its start does": [withWorker(80, 140, { config: { deliver_policy: "by_start_sequence" } }), false],
  "not if the stream's start does": [{ ...withWorker(80, 140), config: { ...queue, first_seq: 11 } }, false],
});

decisionTable("an undo finds", (stream: Sketch) => lossBetween(...sketch(stream), true), {
  "no loss after restarts": [{ config: capped }, undefined],
  "a recreation without a restart": [{ config: capped, server: { id: "first" } }, "created-anew"],
  "a purge, if the stream has continued": [{ state: drained }, "messages-lost"],
});

const restored = { created: hour(10), cluster: "east" };
const isSame = (stream: Sketch): boolean => {
  const [record, { info }] = sketch(stream);
  return hasSameCreation(record, info);
};
decisionTable("an earlier creation time is that of another replica", isSame, {
  "if the messages follow those of the backup": [{ backup: restored }, true],
  "not on a standalone server": [{ backup: { ...restored, cluster: undefined } }, false],
  "not if they are older": [{ backup: restored, state: { first_ts: hour(1) } }, false],
  "not if they reuse its sequences": [{ backup: restored, state: { first_seq: 100 } }, false],
});
