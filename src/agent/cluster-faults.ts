import type { Advice } from "../cluster/advice/advice.ts";
import type { ClusterStatus } from "../cluster/diagnose/cluster-status.ts";
import { findStream, type Ledger, streamKey } from "../cluster/state/ledger.ts";
import { isBeingRestored } from "../cluster/state/stream-losses.ts";
import { type WatchedThing, watchedThings } from "../cluster/watch/watched-things.ts";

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
 * Finds the faults of a cluster, so that one failure raises one alarm: a server stands for its streams, the meta group for
 * the servers that it lacks, and one `disk` for all streams that have lost messages. Pure.
 */
export function clusterSight(status: ClusterStatus, advice: Advice | null, ledger: Ledger): ClusterSight {
  const keyOf = ({ account, stream }: ClusterStatus["streams"][number]): string => streamKey(account, stream);
  const things = watchedThings(status);
  const emptied = status.streams.filter((stream) => stream.emptied);
  // A blocked stream has an alarm of its own.
  const elsewhere = new Set([...emptied, ...status.streams.filter(({ state }) => state === "blocked")].map(keyOf));
  const red = things.filter(
    ({ subject, name, light }) => light === "red" && !(subject === "stream" && elsewhere.has(name)),
  );
  const isAdvised = ({ subject, name }: WatchedThing): boolean =>
    subject === "meta" || (subject === "server" ? advice?.servers : advice?.streams)?.includes(name) === true;
  const advised = advice === null ? [] : red.filter(isAdvised);
  const streams = advised.flatMap(({ subject, name }) => (subject === "stream" ? [name] : []));
  const faults = red.map((thing): ClusterFault => {
    const { subject, name, reason } = thing;
    if (advice === null || !advised.includes(thing)) return { subject, name, reason };
    // Streams in trouble without a failed server may each have a cause of their own.
    if (
      subject === "stream" &&
      advice.servers.length === 0 &&
      advised[0]?.subject === "stream" &&
      advice.streams.length > 1
    )
      return { subject, name, reason };
    return { subject, name, reason, advice, streams, isConsequence: thing !== advised[0] };
  });
  const [first] = emptied;
  const loss: readonly ClusterFault[] = first
    ? [
        {
          subject: "disk",
          name: first.leader ?? "unknown",
          reason: first.reason,
          advice: advice ?? undefined,
          streams: emptied.map(keyOf),
          isUrgent: emptied.some(({ account, stream }) => {
            const known = findStream(ledger, account, stream);
            return known === undefined || !isBeingRestored(known);
          }),
        },
      ]
    : [];
  return {
    isCluster: status.servers.length > 1,
    faults: [...loss, ...faults],
    unknown: things.filter(({ light }) => light === "unknown"),
    unsettled: status.streams.filter(({ light }) => light !== "green").map(keyOf),
  };
}
