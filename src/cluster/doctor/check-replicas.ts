import { diagnoseStreams, silentConsumers } from "../diagnose/diagnose-stream.ts";
import { type ReplicaDifference, replicaDifferences } from "../diagnose/replica-differences.ts";
import { allStreams, type ClusterState, type ObservedReplica, type ObservedStream } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import type { VerifiedStream } from "../verify/verified-stream.ts";
import { type Check, type Finding, finding, inEarlier, streamLabel } from "./finding.ts";

/**
 * D9: replicas whose own counters differ. Messages in flight make them differ for a moment, so both probes must show
 * it. Equal counters do not prove equal content.
 */
export const checkDivergence: Check = {
  id: "D9",
  title: "replica divergence",
  needs: ["system-account", "two-looks"],
  examine: (clusterState) => {
    const found = allStreams(clusterState.later).flatMap((stream) =>
      replicaDifferences(inEarlier(clusterState, stream), stream).map((difference) => ({ stream, ...difference })),
    );
    const lost = found.filter(({ kind }) => kind === "lost");
    const ahead = found.filter(({ kind }) => kind === "further");
    const unlike = found.filter((one) => !lost.includes(one) && !ahead.includes(one));
    return [
      ...finding("D9", "critical", {
        title: "A replica is ahead of its leader. The leader may have been elected with an empty store.",
        evidence: ahead.map(compared),
        hint:
          "Stop publishing to the affected streams immediately, and copy the store directory of the replica that " +
          "is ahead.",
      }),
      ...finding("D9", "critical", {
        title: "Some servers report lost messages in stream replicas.",
        evidence: lost.map(
          ({ stream, replica }) => `${streamLabel(stream)} on ${replica.server}: ${replica.lost} messages`,
        ),
        hint: "To find an intact replica and get repair steps, run: relight cluster verify --deep.",
      }),
      ...finding("D9", "warning", {
        title: "Some replicas have the same last sequence but different messages.",
        evidence: unlike.map(compared),
        hint: "To find an intact replica and get repair steps, run: relight cluster verify --deep.",
      }),
    ];
  },
};

function compared({ stream, kind, replica, leader }: ReplicaDifference & { readonly stream: ObservedStream }): string {
  const show = ({ server, state }: ObservedReplica): string => {
    const size = kind === "bytes" ? `, ${state.bytes} bytes` : "";
    return `${server} has ${state.messages} messages (sequences ${state.firstSeq} to ${state.lastSeq}${size})`;
  };
  return `${streamLabel(stream)}: ${show(replica)}${leader ? `; leader ${show(leader)}` : ""}`;
}

/** D11: faults that show only when every replica is read. */
export const checkContent: Check = {
  id: "D11",
  title: "replica contents",
  needs: ["content"],
  examine: (_, { verified = [] }) => {
    const told = (verdict: VerifiedStream["verdict"]): string[] =>
      verified
        .filter((one) => one.verdict === verdict)
        .map(({ account, stream, reason }) => `${account} > ${stream}: ${reason}`);
    return [
      ...finding("D11", "critical", {
        title: "Some stream replicas are unreadable or inconsistent.",
        evidence: told("damaged"),
        hint: "To run a full check and get repair steps, run: relight cluster verify --deep.",
      }),
      ...finding("D11", "info", {
        title: "Stream contents could not be verified.",
        evidence: told("unproven"),
        hint: "To verify the leader's replica, back up the stream: relight stream backup <stream> <dir>.",
      }),
    ];
  },
};

/** D7: streams that lack replicas in both probes, or are stuck in a change. */
export const checkReplicas: Check = {
  id: "D7",
  title: "missing replicas and stalled changes",
  needs: [],
  examine: (clusterState) => {
    const short = diagnoseStreams(clusterState).filter(({ state, settled }) => state === "short" && settled !== false);
    return [
      ...finding("D7", "warning", {
        title: "Some streams are under-replicated.",
        evidence: short.map(({ account, stream, reason }) => `${streamLabel({ account, name: stream })}: ${reason}`),
        hint:
          "Restart the missing servers. The cluster does not replace a lost server's replicas until the server is " +
          "removed.",
      }),
      ...finding("D7", "warning", {
        title: "Some replica changes made no progress between two probes.",
        evidence: stuckChanges(clusterState),
        hint: "Check again in a few minutes. If a change is still pending, its status shows the reason.",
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
  title: "stream and consumer leaders",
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
        title: "Some streams are not accepting messages.",
        evidence: lost.map(({ account, stream, reason }) => `${streamLabel({ account, name: stream })}: ${reason}`),
        hint:
          "Restart the missing servers with their existing data. Before removing a server or scaling a stream " +
          "down, run: relight cluster plan.",
      }),
      ...finding("D8", "critical", {
        title: "Some consumers have no leader and are not delivering messages.",
        evidence: consumers,
        hint:
          "Restart the missing servers. A consumer with fewer replicas than its stream can fail while the stream " +
          "stays available.",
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
    title: "Some streams have more than one leader. The network may be partitioned.",
    evidence: claimed.map((stream) => `${streamLabel(stream)}: ${stream.claimants.join(" and ")}`),
    hint:
      "Fix the network and check again in 30 seconds. Do not remove servers or scale streams until each stream has " +
      "a single leader.",
  });
}

/** Tag prefixes for places that can fail as a whole; the smallest place comes first. */
const places = ["rack:", "az:", "zone:", "region:", "dc:"];

/** D4: replicas that can fail together. Only the tags of a server tell where it is. */
export const checkSpread: Check = {
  id: "D4",
  title: "replica spread across failure domains",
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
        ? [`${streamLabel(stream)}: all ${at.length} replicas are in ${first}`]
        : [];
    });
    return finding("D4", "warning", {
      title: "Some streams have all their replicas in a single failure domain.",
      evidence: together,
      hint: `Set jetstream.unique_tag: "${prefix}" on the servers, then move the streams.`,
    });
  },
};
