import { shortCommaList } from "../../text/text.ts";
import { livingPeers } from "../diagnose/diagnose-stream.ts";
import { candidates, serverRequirement } from "../plan/candidates.ts";
import { bareView, serversOfKind, type View } from "../plan/view.ts";
import { allStreams, type ClusterState } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { quorumOf } from "../state/quorum.ts";
import { type Check, type Finding, finding, streamLabel } from "./finding.ts";

/**
 * D1: streams that the loss of one server destroys or stops. This is only advice: the number of replicas is the user's
 * choice, and there may be backups that no probe shows.
 */
export const checkSingleCopies: Check = {
  id: "D1",
  title: "replica counts",
  needs: [],
  examine: ({ later }) => {
    const configs = allStreams(later).flatMap((stream) => {
      return isKnown(stream.config) ? [{ label: streamLabel(stream), ...stream.config }] : [];
    });
    const memory = configs.filter(({ replicas, storage }) => replicas === 1 && storage === "memory");
    const single = configs.filter(({ replicas, storage }) => replicas === 1 && storage === "file");
    const even = configs.filter(({ replicas }) => replicas % 2 === 0);
    const consumers = allStreams(later).flatMap((stream) => {
      const streamReplicas = knownOr(stream.config, null)?.replicas ?? 1;
      return knownOr(stream.consumers, [])
        .filter(({ durable, replicas }) => durable === true && replicas === 1 && streamReplicas > 1)
        .map(({ name }) => `${streamLabel(stream)} > ${name}`);
    });
    const { standalone } = later.sight;
    return [
      ...finding("D1", "info", {
        title: standalone
          ? "Some streams have a single replica. A disk failure would destroy their data."
          : "Some streams have a single replica. A disk failure or the removal of their server would destroy their data.",
        evidence: single.map(({ label }) => label),
        hint: standalone
          ? "Schedule regular backups."
          : "Schedule regular backups, or use three replicas for important streams.",
      }),
      ...finding("D1", "info", {
        title: "Some single-replica streams use memory storage. A server restart would destroy their data.",
        evidence: memory.map(({ label }) => label),
        hint: "Use file storage unless the messages are disposable.",
      }),
      ...finding("D1", "info", {
        title: "Some consumers have a single replica. If their server is lost, they will skip or redeliver messages.",
        evidence: consumers,
        hint: "Set num_replicas to 0 on the consumers to inherit the stream's replica count.",
      }),
      ...finding("D1", "info", {
        title: "Some streams have an even number of replicas, which does not improve fault tolerance.",
        evidence: even.map(({ label, replicas }) => `${label}: R${replicas}`),
        hint: "Use an odd number of replicas. An R2 stream stops accepting messages when either server is down.",
      }),
    ];
  },
};

/** D5: what stops working if one more server fails, and which replicas no other server could take. */
export const checkSlack: Check = {
  id: "D5",
  title: "fault tolerance",
  needs: ["system-account"],
  examine: (clusterState, { now }) => {
    const { later } = clusterState;
    const { meta } = later;
    const evidence: string[] = [];
    if (isKnown(meta) && isKnown(meta.peers)) {
      const up = later.servers.filter(({ name, answers }) => {
        return answers === true && isKnown(meta.peers) && meta.peers.some((peer) => peer.name === name);
      }).length;
      if (up === meta.quorumNeeded && meta.size > 1) {
        evidence.push(`meta group: ${up} of ${meta.size} members online, quorum ${up}`);
      }
    }
    const onTheEdge = allStreams(later).filter((stream) => {
      if (!isKnown(stream.peers) || stream.peers.length < 3) return false;
      return livingPeers(stream, later).alive.length === quorumOf(stream.peers.length);
    });
    if (onTheEdge.length > 0) {
      // D7 lists each of them.
      const some = shortCommaList(onTheEdge.map(streamLabel));
      evidence.push(`streams at minimum quorum: ${some}`);
    }
    if (evidence.length === 0) return irreplaceable(clusterState, now);
    return finding("D5", "critical", {
      title: "One more server failure will cause a loss of quorum.",
      evidence,
      hint: "Recover the missing servers before any restart, upgrade or stream move.",
    });
  },
};

/**
 * Checks for each server whether others could take its replicas if it were lost. If not, these streams would have fewer
 * replicas until a server is added. Empty if a server is missing already: then that comes first. Pure.
 */
function irreplaceable(clusterState: ClusterState, now: string): readonly Finding[] {
  const earlier = clusterState.earlier ?? clusterState.later;
  const view = bareView({ ...clusterState, earlier }, now);
  if (serversOfKind(view, "silent", "gone", "starting", "disabled", "contradicted").length > 0) return [];
  const evidence = serversOfKind(view, "alive").flatMap(({ name }) => {
    const left = without(view, name);
    const stuck = view.streams.filter(({ group }) => {
      return group !== null && group.length > 1 && group.includes(name);
    });
    const needs = stuck.flatMap((stream) => {
      const retained = (stream.group ?? []).filter((one) => one !== name);
      const { names, need } = candidates(left, stream, retained);
      return names.length > 0 ? [] : [{ key: stream.key.replace("/", " > "), need }];
    });
    if (needs.length === 0) return [];
    const keys = needs.map(({ key }) => key);
    return [`${name}: ${shortCommaList(keys, 3)} (requires ${serverRequirement(needs[0]?.need)})`];
  });
  return finding("D5", "info", {
    title: "No spare server is available to take over replicas if a server is lost.",
    evidence,
    hint: "Make sure you can quickly add a server, or rebuild a lost server under the same name.",
  });
}

function without(view: View, server: string): View {
  return { ...view, servers: new Map([...view.servers].filter(([, { name }]) => name !== server)) };
}
