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
  title: "replicas that differ",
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
        title: "A replica has more than its leader: the leader may have been elected with an empty store.",
        evidence: ahead.map(compared),
        hint: "Before anything else, stop writing to these streams, and copy the store directory of the replica that has more.",
      }),
      ...finding("D9", "critical", {
        title: "Servers report lost messages in these replicas.",
        evidence: lost.map(
          ({ stream, replica }) => `${streamLabel(stream)} on ${replica.server}: ${replica.lost} messages`,
        ),
        hint: "Verify the other replicas, then have this one copied again from a good one: relight cluster verify --deep.",
      }),
      ...finding("D9", "warning", {
        title: "Replicas with the same last sequence hold different messages.",
        evidence: unlike.map(compared),
        hint: "Read each replica to find a good one, then have the others copied again: relight cluster verify --deep.",
      }),
    ];
  },
};

function compared({ stream, kind, replica, leader }: ReplicaDifference & { readonly stream: ObservedStream }): string {
  const show = ({ server, state }: ObservedReplica): string => {
    const size = kind === "bytes" ? `, ${state.bytes} bytes` : "";
    return `${server} has ${state.messages} messages, ${state.firstSeq} to ${state.lastSeq}${size}`;
  };
  return `${streamLabel(stream)}: ${show(replica)}${leader ? `; leader ${show(leader)}` : ""}`;
}

/** D11: faults that show only when every replica is read. */
export const checkContent: Check = {
  id: "D11",
  title: "the content of the replicas",
  needs: ["content"],
  examine: (_, { verified = [] }) => {
    const told = (verdict: VerifiedStream["verdict"]): string[] =>
      verified
        .filter((one) => one.verdict === verdict)
        .map(({ account, stream, reason }) => `${account} > ${stream}: ${reason}`);
    return [
      ...finding("D11", "critical", {
        title: "Replicas of these streams cannot be read, or differ from the others.",
        evidence: told("damaged"),
        hint: "Read all of them, and follow the advice: relight cluster verify --deep.",
      }),
      ...finding("D11", "info", {
        title: "The content of these streams could not be verified.",
        evidence: told("unproven"),
        hint: "A backup reads and checks the leader's replica: relight stream backup <stream> <dir>.",
      }),
    ];
  },
};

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
        hint: "Bring the missing servers back. While a lost server is still a member, the cluster does not replace its replicas.",
      }),
      ...finding("D7", "warning", {
        title: "These changes made no progress between the two probes.",
        evidence: stuckChanges(clusterState),
        hint: "Look again in a few minutes. If a change still waits, its text says what it lacks.",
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
        hint:
          "Bring their servers back with their disks. Before you remove a server or scale these streams down, see what is safe: " +
          "relight cluster plan.",
      }),
      ...finding("D8", "critical", {
        title: "These consumers have no leader and deliver nothing.",
        evidence: consumers,
        hint: "Bring their servers back. If a consumer has fewer replicas than its stream, it can be lost while the stream still works.",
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
    hint: "Repair the network, then look again in half a minute. Do not remove servers or scale streams until there is one leader.",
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
      hint: `Set jetstream.unique_tag: "${prefix}" on the servers, then move the streams.`,
    });
  },
};
