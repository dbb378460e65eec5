import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isKnown, type Known } from "../state/known.ts";
import type { ObservedPeer } from "../state/observed-server.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { describeGroup } from "./describe-group.ts";
import { describeMeta } from "./describe-meta.ts";
import type { MetaAnswer, PeerAnswer } from "./server-answers.ts";
import type { ServerView } from "./system-view.ts";

const up = (name: string): PeerAnswer => ({ name, current: true, active: 400_000_000, peer: peerIdOf(name) });
const silent = (name: string): PeerAnswer => ({ ...up(name), current: false, active: 25_015_683_111 });
const names = (peers: Known<readonly ObservedPeer[]>): unknown =>
  isKnown(peers) ? peers.map(({ name }) => name) : peers;

describe("describeGroup", () => {
  it("accepts a leader with a quorum, and its report on the others", () => {
    const group = describeGroup([
      { server: "n1", group: { leader: "n1", replicas: [up("n2"), { ...silent("n3"), offline: true, lag: 7 }] } },
      // A follower's view of the third means nothing.
      { server: "n2", group: { leader: "n1", replicas: [up("n1"), { name: "n3", current: false, active: 0 }] } },
    ]);
    assert.equal(group.leader, "n1");
    assert.ok(isKnown(group.peers));
    assert.deepEqual(
      group.peers.map(({ name, standing }) => [name, standing]),
      [
        ["n1", { current: true, offline: false, activeMs: null, lag: 0 }],
        ["n2", { current: true, offline: false, activeMs: 400, lag: 0 }],
        ["n3", { current: false, offline: true, activeMs: 25_016, lag: 7 }],
      ],
    );
  });

  it("does not accept a leader that is cut off, but keeps its report on the others", () => {
    const cut = describeGroup([{ server: "n1", group: { leader: "n1", replicas: [silent("n2"), silent("n3")] } }]);
    assert.deepEqual([cut.leader, cut.claimants, names(cut.peers)], [null, ["n1"], ["n1", "n2", "n3"]]);
  });

  it("prefers the claimant with a quorum, and names both", () => {
    const two = describeGroup([
      { server: "n1", group: { leader: "n1", replicas: [silent("n2"), silent("n3")] } },
      { server: "n2", group: { leader: "n2", replicas: [silent("n1"), up("n3")] } },
    ]);
    assert.deepEqual([two.leader, two.claimants], ["n2", ["n1", "n2"]]);
  });

  it("knows only names without a leader, whether a member lists itself or not", () => {
    const led = describeGroup([{ server: "n1", group: { replicas: [silent("n1"), silent("n2"), silent("n3")] } }]);
    assert.deepEqual([led.leader, names(led.peers)], [null, ["n1", "n2", "n3"]]);
    const [first] = isKnown(led.peers) ? led.peers : [];
    assert.ok(first && !isKnown(first.standing));
    assert.deepEqual(describeGroup([]).peers, { unseen: "no-answer" });
  });

  it("knows an R1 group, and a ghost by its id", () => {
    const one = describeGroup([{ server: "n2", group: { leader: "n2" } }]);
    assert.deepEqual([one.leader, names(one.peers)], ["n2", ["n2"]]);
    const ghost = { name: "Server name unknown at this time (peerID: C7B8kAbl)", current: false, active: 0 };
    const group = describeGroup([{ server: "n1", group: { leader: "n1", replicas: [up("n2"), ghost] } }]);
    assert.ok(isKnown(group.peers));
    assert.deepEqual(
      group.peers.map(({ name, peer }) => [name, peer]),
      [
        ["n1", "fjFyEjc1"],
        ["n2", "44jzkV9D"],
        [null, "C7B8kAbl"],
      ],
    );
  });
});

function server(name: string, meta: MetaAnswer): ServerView {
  return {
    ping: { server: { name, id: name, ver: "2.10.27", time: "2026-01-01T00:00:00Z" } },
    jsz: { meta_cluster: meta },
    health: { status: "ok" },
  };
}

describe("describeMeta", () => {
  const size = { cluster_size: 3 };

  it("takes members and sizes from the effective leader", () => {
    const meta = describeMeta([
      server("n1", { leader: "n2", ...size }),
      server("n2", { leader: "n2", replicas: [up("n1"), silent("n3")], ...size, rescue: true }),
    ]);
    assert.ok(isKnown(meta));
    assert.deepEqual([meta.leader, meta.size, meta.quorumNeeded, names(meta.peers)], ["n2", 3, 2, ["n1", "n2", "n3"]]);
    assert.deepEqual([meta.rescue, meta.whyNoLeader], [true, null]);
  });

  it("accepts a leader with a lowered quorum only during a rescue", () => {
    const alone = (rescue: boolean) => {
      const replicas = [silent("n2"), silent("n3")];
      const meta = describeMeta([server("n1", { leader: "n1", replicas, ...size, quorum_needed: 1, rescue })]);
      assert.ok(isKnown(meta));
      return meta.leader;
    };
    assert.deepEqual([alone(true), alone(false)], ["n1", null]);
  });

  it("takes the size from servers with streams, and gives no name to a leader that is known only by its id", () => {
    const ghost = (peer: string): string => `Server name unknown at this time (peerID: ${peer})`;
    const full = { leader: ghost("C7B8kAbl"), ...size };
    const meta = describeMeta([
      { ...server("n1", full), jsz: { meta_cluster: full, streams: 2 } },
      server("n2", { leader: ghost("C7B8kAbl"), cluster_size: 4 }),
      server("n3", { leader: ghost("fjFyEjc1"), cluster_size: 3 }),
    ]);
    assert.ok(isKnown(meta));
    assert.equal(meta.size, 3);
    assert.deepEqual(
      meta.claims.map(({ leader }) => leader),
      [null, null, "n1"],
    );
  });

  it("says why there is no leader", () => {
    const cases: readonly [string, readonly ServerView[], RegExp][] = [
      [
        "a dead one is remembered",
        [server("n1", { leader: "n3", ...size })],
        /^the reported leader \(n3\) is unreachable$/,
      ],
      ["no server knows a leader", [server("n1", size)], /^no reachable server reports a leader$/],
      [
        "it is cut off",
        [server("n1", { leader: "n1", replicas: [silent("n2"), silent("n3")], ...size })],
        /^n1 claims leadership but has not reached a quorum of 3 members/,
      ],
      [
        "there are two",
        [
          server("n1", { leader: "n1", replicas: [up("n2"), up("n3")], ...size }),
          server("n2", { leader: "n2", replicas: [up("n1"), up("n3")], ...size }),
        ],
        /^n1 and n2 each claim leadership$/,
      ],
    ];
    for (const [title, servers, expected] of cases) {
      const meta = describeMeta(servers);
      assert.ok(isKnown(meta));
      assert.equal(meta.leader, null, title);
      assert.match(meta.whyNoLeader ?? "", expected);
    }
  });

  it("names no members if an old server without a leader reports only their number", () => {
    const meta = describeMeta([server("n1", size)]);
    assert.ok(isKnown(meta) && !isKnown(meta.peers));
    assert.equal(describeMeta([server("n1", {})]) !== undefined, true);
  });
});
