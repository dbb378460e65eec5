import { type ClusterStatus, clusterStatus, type StreamStatus } from "../cluster/diagnose/cluster-status.ts";
import { type ClusterState, streamIn } from "../cluster/state/cluster-state.ts";
import { isKnown } from "../cluster/state/known.ts";
import type { Ledger } from "../cluster/state/ledger.ts";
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
 * undone or released since. For a stream without a backup only `ledger` knows, which the commands of this host change.
 * A stream in memory is meant to end with its servers. Pure.
 */
export function settledLosses(
  facts: RepositoryFacts,
  clusterState: ClusterState,
  ledger?: Ledger,
): (stream: StreamStatus) => boolean {
  const open = new Set(unreleasedLosses(facts.streams, facts.restores).map(keyOf));
  const backups = new Map(facts.streams.map((entry) => [keyOf(entry), entry]));
  let inLedger: readonly StreamStatus[] | undefined;
  return (status) => {
    const config = streamIn(clusterState.later, status.account, status.stream)?.config;
    if (config && isKnown(config) && config.storage === "memory") return true;
    const backup = backups.get(keyOf(status));
    if (backup === undefined) {
      inLedger ??= ledger ? clusterStatus(clusterState, ledger).streams : [];
      return inLedger.some((one) => keyOf(one) === keyOf(status) && !one.emptied);
    }
    return backup.lastSequence <= (status.lastSeq ?? -1) && !open.has(keyOf(status));
  };
}
