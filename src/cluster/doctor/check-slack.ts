import { shortCommaList } from "../../text/text.ts";
import { livingPeers } from "../diagnose/diagnose-stream.ts";
import { candidates } from "../plan/candidates.ts";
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
  title: "streams with one replica, or an even number of them",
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
          ? "These streams have one copy: it is lost with the server's disk."
          : "These streams have one copy: it is lost with the disk of its server, and also if that server is removed.",
        evidence: single.map(({ label }) => label),
        hint: standalone
          ? "Back them up on a schedule."
          : "Back them up on a schedule, or give important ones three replicas.",
      }),
      ...finding("D1", "info", {
        title: "These streams are in the memory of one server: they are empty after its restart.",
        evidence: memory.map(({ label }) => label),
        hint: "Store them in files, or make sure that you can lose their messages.",
      }),
      ...finding("D1", "info", {
        title:
          "These consumers have one replica: they lose their position with their server, and then skip or repeat messages.",
        evidence: consumers,
        hint: "Set their num_replicas to 0, so that they have as many replicas as their stream.",
      }),
      ...finding("D1", "info", {
        title:
          "These streams have an even number of replicas: they survive no more failures than with one replica less.",
        evidence: even.map(({ label, replicas }) => `${label}: R${replicas}`),
        hint: "Scale them to an odd number. R2 stops taking messages as soon as one of its servers is down.",
      }),
    ];
  },
};

/** D5: what stops working if one more server fails, and which replicas no other server could take. */
export const checkSlack: Check = {
  id: "D5",
  title: "what one more failure would stop",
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
        evidence.push(`meta group: ${up} of ${meta.size} members are up, and ${up} are needed`);
      }
    }
    const onTheEdge = allStreams(later).filter((stream) => {
      if (!isKnown(stream.peers) || stream.peers.length < 3) return false;
      return livingPeers(stream, later).alive.length === quorumOf(stream.peers.length);
    });
    if (onTheEdge.length > 0) {
      // D7 lists each of them.
      const some = shortCommaList(onTheEdge.map(streamLabel));
      evidence.push(`streams with only as many replicas as their quorum needs: ${some}`);
    }
    if (evidence.length === 0) return irreplaceable(clusterState, now);
    return finding("D5", "critical", {
      title: "If one more server fails, this stops working.",
      evidence,
      hint: "Bring the missing servers back before you restart, upgrade or move anything.",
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
    return [`${name}: ${shortCommaList(keys, 3)}; needed then: ${wanted(needs[0]?.need)}`];
  });
  return finding("D5", "info", {
    title: "If one of these servers is lost, no other server can take its replicas of these streams.",
    evidence,
    hint: "A server that can return under its name needs no spare one. Otherwise make sure that you can add one quickly.",
  });
}

const wanted = (need: string | undefined): string =>
  need === undefined || need === "any server of the cluster" ? "one more server" : `one more server ${need}`;

function without(view: View, server: string): View {
  return { ...view, servers: new Map([...view.servers].filter(([, { name }]) => name !== server)) };
}
