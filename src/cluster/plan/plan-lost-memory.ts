/** Detects servers whose local copy of the meta state is corrupt, so that they have forgotten their streams. */
import { shortNameList } from "../../text/text.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { streamIn } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { coverageOf } from "./coverage.ts";
import { askOperatorStep } from "./simple-steps.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * By server name: the streams that are assigned to a running server but missing from it. About 30 s after it starts, a
 * server with corrupt meta state deletes the streams that it does not know (seen on 2.10). It still reports healthy,
 * and neither waiting nor a restart helps.
 */
export function serversWithoutTheirStreams(view: View): ReadonlyMap<string, readonly StreamHealth[]> {
  const streamsByServer = new Map<string, readonly StreamHealth[]>();
  // A server with an empty store gets its streams only from a meta leader.
  if (wasLeaderless(view)) return streamsByServer;
  for (const { name } of serversOfKind(view, "alive")) {
    // A server that does not list its streams may hold all of them.
    if (!listsStreamsInBothProbes(view, name)) continue;
    const streams = view.streams.filter((stream) => !stream.moving && isReplicaMissing(view, stream, name));
    if (streams.length > 0) streamsByServer.set(name, streams);
  }
  return streamsByServer;
}

const wasLeaderless = ({ request: { clusterState } }: View): boolean =>
  [clusterState.earlier, clusterState.later].some((probe) => probe && knownOr(probe.meta, null)?.leader === null);

function listsStreamsInBothProbes({ request: { clusterState } }: View, server: string): boolean {
  return [clusterState.earlier, clusterState.later].every((probe) => {
    const jetstream = probe?.servers.find(({ name }) => name === server)?.jetstream;
    return jetstream !== undefined && isKnown(jetstream) && isKnown(jetstream.streams);
  });
}

/**
 * Whether both probes lack the server's replica, and the stream has been unhealthy for two election timeouts. The delay
 * rules out a newly assigned replica, which appears within seconds.
 */
function isReplicaMissing({ request }: View, stream: StreamHealth, server: string): boolean {
  const { group, movedFrom, seen, remembered, leader, account, name } = stream;
  // If the group is unknown, use the ledger's hosts that no longer report the stream (`movedFrom`).
  const isAssigned = (group ?? movedFrom).includes(server);
  const unhealthySince = leader === null ? remembered?.leaderlessSince : remembered?.behindSince;
  if (!isAssigned || unhealthySince == null) return false;
  if (Date.parse(request.now) - Date.parse(unhealthySince) < request.thresholds.electionMs) return false;
  const before = streamIn(request.clusterState.earlier, account, name);
  return [seen, before].every((observed) => {
    const replicas = observed == null ? null : knownOr(observed.replicas, null);
    return replicas?.every((replica) => replica.server !== server) ?? false;
  });
}

/** `streamsByServer`: see {@link serversWithoutTheirStreams}. */
export function planCorruptMetaState(
  view: View,
  streamsByServer: ReadonlyMap<string, readonly StreamHealth[]>,
): readonly PlanStep[] {
  return [...streamsByServer].map(([server, streams]) => {
    const keys = streams.map(({ key }) => key);
    const shown = shortNameList(keys);
    return askOperatorStep(
      `memory:${server}`,
      `${server} is online but is missing its assigned replicas of ${shown} (its meta state may be corrupt)`,
      `Stop ${server}, move its store directory aside, and restart it under the same name to resync from its ` +
        "peers. Then create a new plan to restore any streams that have no other replica.",
      {
        target: { server, peer: view.servers.get(server)?.peer ?? null },
        evidence: streams
          .filter(({ group, movedFrom }) => (group ?? movedFrom).length === 1)
          .map(({ account, name }) => coverageOf(view, account, name).text),
      },
    );
  });
}
