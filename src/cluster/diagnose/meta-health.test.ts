import { decisionTable } from "../../../test/support/decision-table.ts";
import { sketchClusterState } from "../../../test/support/sketch-cluster.ts";
import {
  healthy,
  jetstreamOf,
  replica,
  three,
  withMeta,
  withServers,
  withStream,
} from "../../../test/support/sketch-health.ts";
import type { Probe } from "../state/cluster-state.ts";
import { holdReasons, metaHealth } from "./meta-health.ts";
import type { ServerHealth } from "./server-health.ts";

type Probes = readonly [earlier: Probe | null, later: Probe];

const healthOf = ([earlier, later]: Probes) => metaHealth(sketchClusterState(later, earlier), new Map());

/** n1 leads, and n1, n2 and n3 name these leaders. */
const naming = (...leaders: readonly (string | null)[]): Probe =>
  withMeta({ claims: three.map((server, index) => ({ server, leader: leaders[index] ?? null, size: 3 })) });
/** n1 reports five members, and the others three. */
const sizesDiffer = (leader: string | null): Probe =>
  withMeta({ leader, claims: three.map((server) => ({ server, leader, size: server === "n1" ? 5 : 3 })) });
const leaderless = withMeta({ leader: null, claims: three.map((server) => ({ server, leader: null, size: 3 })) });
const unseen: Probe = { ...healthy, meta: { unseen: "not-told" } };
const twoClaims = naming("n1", "n1", "n3");
const emptied = withServers({ jetstream: { ...jetstreamOf(healthy), streams: 0 } }, sizesDiffer(null));

decisionTable("the meta group", (probes: Probes) => healthOf(probes).kind, {
  "is led if both probes agree": [[healthy, healthy], "led"],
  "is led if a follower knows no leader": [[healthy, naming("n1", "n1", null)], "led"],
  "is led if a follower reports another size": [[healthy, sizesDiffer("n1")], "led"],
  "is unknown with one probe": [[null, healthy], "unknown"],
  "is unknown if the first probe lacks it": [[unseen, healthy], "unknown"],
  "is unknown if the second probe lacks it": [[healthy, unseen], "unknown"],
  "has two leaders if the first probe shows two claims": [[twoClaims, healthy], "two-leaders"],
  "has two leaders if the second probe shows two claims": [[leaderless, twoClaims], "two-leaders"],
  "has two leaders if a follower names another one": [[healthy, naming("n1", "n1", "n2")], "two-leaders"],
  "has two leaders if the sizes differ and nobody leads": [[leaderless, sizesDiffer(null)], "two-leaders"],
  "is only down if the other size is that of an empty server": [[leaderless, emptied], "down"],
  "is down without a leader": [[leaderless, leaderless], "down"],
  "is electing if it has just got a leader": [[leaderless, healthy], "electing"],
  "is electing if it has just lost its leader": [[healthy, leaderless], "electing"],
});

const pending = withMeta({ pending: 1 });

decisionTable("a change of the members", (probes: Probes) => healthOf(probes).changing, {
  "is under way if both probes show a pending request": [[pending, pending], true],
  "is not under way if one does": [[withMeta({ pending: 0 }), pending], false],
});

function reasonsFor([earlier, later, kind = "alive"]: readonly [...Probes, ServerHealth["kind"]?]): readonly string[] {
  const servers = new Map([["n3", { name: "n3", kind } as ServerHealth]]);
  return holdReasons(sketchClusterState(later, earlier), healthOf([earlier, later]), servers);
}

const claimed = withStream({ claimants: ["n1", "n2"] });
const disputed = withStream({ replicas: [{ ...replica("n2", 10), leader: "n2" }, replica("n1", 10)] });
const rivals = ["APP/S may have multiple leaders: n1 and n2"];

decisionTable("changes to a cluster", reasonsFor, {
  "are allowed if it is healthy": [[healthy, healthy], []],
  "are held if the meta group has two leaders": [
    [healthy, naming("n1", "n1", "n2")],
    ["n1 is the meta leader, but other servers report n2 as the leader"],
  ],
  "are held if only the leader hears a server": [
    [healthy, healthy, "contradicted"],
    ["n3 is unreachable from Relight but still in contact with the meta leader (possible network partition)"],
  ],
  "are held if the first probe shows two claims to a stream": [[claimed, healthy], rivals],
  "are held if the second probe shows two claims to a stream": [[healthy, claimed], rivals],
  "are held if replicas name different leaders in both probes": [[disputed, disputed], rivals],
  "are allowed if they do so only in the first": [[disputed, healthy], []],
  "are allowed if they do so only in the second": [[healthy, disputed], []],
});
