import type { ClusterStatus, StreamStatus } from "../cluster/diagnose/cluster-status.ts";
import { type ClusterState, streamIn } from "../cluster/state/cluster-state.ts";
import { isKnown } from "../cluster/state/known.ts";
import { type WatchedThing, watchedThings } from "../cluster/watch/watched-things.ts";
import type { RepositoryFacts } from "../maintenance/overview/facts.ts";
import { unreleasedLosses } from "../repository/retention/unreleased-losses.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { countText, shortNameList } from "../text/text.ts";

/** What can have an alarm. A `disk` has the name of its server. */
export interface AlarmedThing extends Pick<WatchedThing, "name" | "light" | "reason"> {
  readonly subject: WatchedThing["subject"] | "disk";
}

/**
 * A server that returns with an empty disk looks healthy, and only its streams show the loss. This puts one `disk` in
 * the place of those streams, so that one accident raises one alarm. `isSettled`: nobody has to act on that loss. Pure.
 */
export function thingsWithDisks(
  status: ClusterStatus,
  isSettled: (stream: StreamStatus) => boolean = () => false,
): readonly AlarmedThing[] {
  const { settled = [], open = [] } = Object.groupBy(
    status.streams.filter(({ emptied }) => emptied),
    (stream) => (isSettled(stream) ? "settled" : "open"),
  );
  const lost = open.flatMap(({ account, stream, replicas, leader }) =>
    replicas === 1 && leader !== null ? [{ server: leader, key: `${account}/${stream}` }] : [],
  );
  const disks = [...Map.groupBy(lost, ({ server }) => server)].map(([name, streams]): AlarmedThing => {
    const what = `${countText(streams.length, "stream")} without another replica`;
    const names = shortNameList(streams.map(({ key }) => key));
    const reason = `it has lost the messages of ${what}, as when it returns with an empty disk: ${names}`;
    return { subject: "disk", name, light: "red", reason };
  });
  // A blocked stream has an alarm of its own.
  const blocked = status.streams.filter(({ state }) => state === "blocked");
  const keys = new Set([
    ...lost.map(({ key }) => key),
    ...[...blocked, ...settled].map(({ account, stream }) => `${account}/${stream}`),
  ]);
  return [...disks, ...watchedThings(status).filter(({ subject, name }) => subject !== "stream" || !keys.has(name))];
}

/**
 * The watch compares a stream with the most that it has ever held. The repository knows whether that loss has been
 * undone or released since. A stream in memory is meant to end with its servers. Pure.
 */
export function settledLosses(facts: RepositoryFacts, { later }: ClusterState): (stream: StreamStatus) => boolean {
  const open = new Set(unreleasedLosses(facts.streams, facts.restores).map(keyOf));
  const backups = new Map(facts.streams.map((entry) => [keyOf(entry), entry]));
  return (status) => {
    const config = streamIn(later, status.account, status.stream)?.config;
    if (config && isKnown(config) && config.storage === "memory") return true;
    const backup = backups.get(keyOf(status));
    return backup !== undefined && backup.lastSequence <= (status.lastSeq ?? -1) && !open.has(keyOf(status));
  };
}
