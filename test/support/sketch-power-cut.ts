import {
  type ClusterState,
  clusterStateOf,
  type ObservedStream,
  type Probe,
} from "../../src/cluster/state/cluster-state.ts";
import { emptyLedger, type Ledger } from "../../src/cluster/state/ledger.ts";
import { mergeLedger } from "../../src/cluster/state/merge-ledger.ts";
import { consumer } from "./sketch-health.ts";
import { before, sketchRequest, three, whole } from "./sketch-situation.ts";

/** So many seconds after the baseline. */
export const time = (seconds: number): string => before(-seconds * 1000);

/** One probe of APP/ORDERS on three servers. Times are seconds after the baseline. */
export interface Moment {
  readonly at: number;
  readonly firstSeq?: number;
  readonly firstAt?: number;
  readonly lastSeq: number;
  readonly lastAt?: number;
  /** Whether the servers were started again at second 20. Default: true. */
  readonly isRestarted?: boolean;
  readonly check?: ObservedStream["check"];
  readonly changes?: Partial<ObservedStream>;
}

export const wellUntil400: Moment = {
  at: 0,
  lastSeq: 400,
  lastAt: -1,
  isRestarted: false,
  changes: { consumers: [{ ...consumer, name: "work", delivered: 400, ackFloor: 400 }] },
};

const { config } = whole();
if ("unseen" in config) throw new Error("a sketched stream has a configuration");
export const queue = { config: { ...config, retention: "workqueue" } } as const;

export function observed(moment: Moment): Probe {
  const { at, lastSeq, firstSeq = Math.min(1, lastSeq), firstAt = -100, lastAt, isRestarted = true, check } = moment;
  const messages = lastSeq === 0 ? 0 : lastSeq - firstSeq + 1;
  const times = {
    firstTime: messages > 0 ? time(firstAt) : null,
    lastTime: lastAt === undefined ? null : time(lastAt),
  };
  const state = { messages, bytes: messages * 100, firstSeq, lastSeq, deleted: 0, ...times };
  const replicas = three.map((server) => ({ server, state, lost: 0, leader: "n1" }));
  const stream = { ...whole(), raftGroup: "first", state, replicas, ...(check && { check }), ...moment.changes };
  const process = isRestarted ? { id: "second", startedAt: time(20) } : { id: "first" };
  const server = Object.fromEntries(three.map((name) => [name, process]));
  return { ...sketchRequest({ servers: three, streams: [stream], server }).clusterState.later, takenAt: time(at) };
}

interface Story {
  /** The ledger before and after the last probe. */
  readonly before: Ledger;
  readonly ledger: Ledger;
  readonly clusterState: ClusterState;
}

/** A stream is seen with 400 messages, and then in these probes, each by a command of its own. */
export function story(...moments: readonly Moment[]): Story {
  const states = [wellUntil400, ...moments].map((moment) => clusterStateOf(observed(moment)));
  const clusterState = states.pop() as ClusterState;
  const known = states.reduce(mergeLedger, emptyLedger);
  return { before: known, ledger: mergeLedger(known, clusterState), clusterState };
}
