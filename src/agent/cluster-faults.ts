import type { Advice } from "../cluster/advice/advice.ts";
import type { ClusterStatus } from "../cluster/diagnose/cluster-status.ts";
import { findStream, type Ledger } from "../cluster/state/ledger.ts";
import { isBeingRestored } from "../cluster/state/stream-losses.ts";
import { type WatchedThing, watchedThings } from "../cluster/watch/watched-states.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";

/** What can have an alarm. A `disk` stands for all lost messages, and has the name of a server that lost some. */
export interface ClusterFault extends Pick<WatchedThing, "name" | "reason"> {
  readonly subject: WatchedThing["subject"] | "disk";
  /** Absent: the advice is about something else. */
  readonly advice?: Advice | undefined;
  /** Keys of the streams that do not work, or have lost messages, because of it. */
  readonly streams?: readonly string[];
  /** Another fault has the same cause, and stands for this one. */
  readonly isConsequence?: boolean;
  /** It will not pass by itself: messages are lost, and no restore has begun. */
  readonly isUrgent?: boolean;
}

/** What a probe shows. */
export interface ClusterSight {
  /** False for a single server. */
  readonly isCluster: boolean;
  readonly faults: readonly ClusterFault[];
  readonly unknown: readonly Pick<WatchedThing, "subject" | "name">[];
  /** Keys of the streams that are not well, as during their restore. */
  readonly unsettled: readonly string[];
}

/**
 * Groups the faults of a cluster by cause, so that one failure raises one alarm. A failed server covers its streams, and a
 * meta group without a leader covers its missing servers. One `disk` fault covers all lost messages. Pure.
 */
export function clusterSight(status: ClusterStatus, advice: Advice | null, ledger: Ledger): ClusterSight {
  const things = watchedThings(status);
  // A blocked stream has an alarm of its own.
  const elsewhere = new Set(status.streams.filter(({ emptied, state }) => emptied || state === "blocked").map(keyOf));
  // Probes list a removed server once more. Its silence is meant.
  const removed = ledger.servers
    .filter(({ removedAt, missedAt }) => removedAt !== null && missedAt)
    .map(({ name }) => name);
  const isLeftOut = ({ subject, name }: WatchedThing): boolean =>
    subject === "stream"
      ? elsewhere.has(name)
      : subject === "server" && removed.includes(name) && !status.meta.down.includes(name);
  const red = things.filter((thing) => thing.light === "red" && !isLeftOut(thing));
  return {
    isCluster: status.servers.length > 1,
    faults: [...lossFaults(status, advice, ledger), ...outageFaults(red, advice)],
    unknown: things.filter(({ light }) => light === "unknown"),
    unsettled: status.streams.filter(({ light }) => light !== "green").map(keyOf),
  };
}

/** None, or one for all streams. */
function lossFaults({ streams }: ClusterStatus, advice: Advice | null, ledger: Ledger): readonly ClusterFault[] {
  const emptied = streams.filter((stream) => stream.emptied);
  const [first] = emptied;
  if (first === undefined) return [];
  const isUrgent = emptied.some(({ account, stream }) => {
    const known = findStream(ledger, account, stream);
    return known === undefined || !isBeingRestored(known);
  });
  const { leader, reason } = first;
  return [
    {
      subject: "disk",
      name: leader ?? "unknown",
      reason,
      advice: advice ?? undefined,
      streams: emptied.map(keyOf),
      isUrgent,
    },
  ];
}

/** `red` has the meta group first, then servers, then streams. So the first that the advice is about is the cause. */
function outageFaults(red: readonly WatchedThing[], advice: Advice | null): readonly ClusterFault[] {
  const advised = advice === null ? [] : withOneCause(red, advice);
  const streams = advised.flatMap(({ subject, name }) => (subject === "stream" ? [name] : []));
  return red.map((thing) => {
    const { subject, name, reason } = thing;
    if (advice === null || !advised.includes(thing)) return { subject, name, reason };
    return { subject, name, reason, advice, streams, isConsequence: thing !== advised[0] };
  });
}

function withOneCause(red: readonly WatchedThing[], { servers, streams }: Advice): readonly WatchedThing[] {
  const advised = red.filter(
    ({ subject, name }) => subject === "meta" || (subject === "server" ? servers : streams).includes(name),
  );
  // Without a failed server or meta group, each stream may have a cause of its own.
  return advised[0]?.subject === "stream" && servers.length === 0 && streams.length > 1 ? [] : advised;
}
