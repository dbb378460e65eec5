import { diagnoseStreams, silentConsumers } from "../diagnose/diagnose-stream.ts";
import { allStreams, type ClusterState } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { type Check, type Finding, finding, inEarlier, streamLabel } from "./finding.ts";

/** D7: streams that lack replicas in both probes, or are stuck in a change. */
export const checkReplicas: Check = {
  id: "D7",
  title: "missing replicas, and changes that do not end",
  needs: [],
  examine: (clusterState) => {
    const short = diagnoseStreams(clusterState).filter(({ state, settled }) => state === "short" && settled !== false);
    return [
      ...finding("D7", "warning", {
        title: "These streams work with fewer replicas than they should have.",
        evidence: short.map(({ account, stream, reason }) => `${streamLabel({ account, name: stream })}: ${reason}`),
        cure: "Bring the missing servers back. While a lost server is still a member, the cluster does not replace its replicas.",
      }),
      ...finding("D7", "warning", {
        title: "These changes made no progress between the two probes.",
        evidence: stuckChanges(clusterState),
        cure: "Look again in a few minutes. If a change still waits, its text says what it lacks.",
      }),
    ];
  },
};

function stuckChanges(clusterState: ClusterState): readonly string[] {
  return allStreams(clusterState.later).flatMap((stream) => {
    const before = inEarlier(clusterState, stream)?.desired;
    const { desired } = stream;
    if (!desired || !before || before.description !== desired.description) return [];
    return [`${streamLabel(stream)}: ${desired.description || desired.type}`];
  });
}

/** D8: streams and consumers without a leader. /healthz answers 200 all the same. */
export const checkLeaders: Check = {
  id: "D8",
  title: "streams and consumers without a leader",
  needs: [],
  examine: (clusterState) => {
    const lost = diagnoseStreams(clusterState).filter(
      ({ state, settled }) => ["no-leader", "no-quorum", "gone"].includes(state) && settled !== false,
    );
    const deadStreams = new Set(lost.map(({ account, stream }) => `${account} ${stream}`));
    const consumers = allStreams(clusterState.later)
      .filter(({ account, name }) => !deadStreams.has(`${account} ${name}`))
      .flatMap((stream) => {
        const before = inEarlier(clusterState, stream);
        const silent = silentConsumers(stream).filter((name) => {
          return before === undefined || silentConsumers(before).includes(name);
        });
        return silent.map((name) => `${streamLabel(stream)} > ${name}`);
      });
    return [
      ...ledTwice(clusterState),
      ...finding("D8", "critical", {
        title: "These streams do not accept messages.",
        evidence: lost.map(({ account, stream, reason }) => `${streamLabel({ account, name: stream })}: ${reason}`),
        cure:
          "Bring their servers back with their disks. Before you remove a server or scale these streams down, see what is safe: " +
          "relight cluster plan.",
      }),
      ...finding("D8", "critical", {
        title: "These consumers have no leader and deliver nothing.",
        evidence: consumers,
        cure: "Bring their servers back. If a consumer has fewer replicas than its stream, it can be lost while the stream still works.",
      }),
    ];
  },
};

/**
 * A leader that was cut off claims to lead for up to 24 s. It never stores the messages that it accepts in that time.
 */
function ledTwice(clusterState: ClusterState): readonly Finding[] {
  const claimed = allStreams(clusterState.later).filter(({ claimants }) => claimants.length > 1);
  return finding("D8", "critical", {
    title: "More than one server claims to lead these streams: the network may be split.",
    evidence: claimed.map((stream) => `${streamLabel(stream)}: ${stream.claimants.join(" and ")}`),
    cure: "Repair the network, then look again in half a minute. Do not remove servers or scale streams until there is one leader.",
  });
}

/** Tag prefixes for places that can fail as a whole; the smallest place comes first. */
const places = ["rack:", "az:", "zone:", "region:", "dc:"];

/** D4: replicas that can fail together. Only the tags of a server tell where it is. */
export const checkSpread: Check = {
  id: "D4",
  title: "replicas of one stream in one place",
  needs: ["system-account"],
  examine: ({ later }) => {
    const tags = new Map(later.servers.map(({ name, tags: own }) => [name, knownOr(own, [])]));
    const prefix = places.find((place) => {
      const values = new Set([...tags.values()].flatMap((own) => own.filter((tag) => tag.startsWith(place))));
      return values.size > 1;
    });
    if (prefix === undefined) return [];
    const together = allStreams(later).flatMap((stream) => {
      if (!isKnown(stream.peers) || stream.peers.length < 2) return [];
      const at = stream.peers.map(({ name }) => tags.get(name ?? "")?.find((tag) => tag.startsWith(prefix)));
      const [first] = at;
      return first !== undefined && at.every((place) => place === first)
        ? [`${streamLabel(stream)}: all ${at.length} replicas at ${first}`]
        : [];
    });
    return finding("D4", "warning", {
      title: "All replicas of these streams are in one place, which can fail as a whole.",
      evidence: together,
      cure: `Set jetstream.unique_tag: "${prefix}" on the servers, then move the streams.`,
    });
  },
};
