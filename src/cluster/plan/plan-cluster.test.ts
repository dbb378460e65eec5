import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkPlan, type PlanRow, planOf } from "../../../test/support/check-plan.ts";
import { sketchServer } from "../../../test/support/sketch-cluster.ts";
import {
  backup,
  n3Gone,
  remembered,
  rememberingServer,
  replicated,
  three,
  whole,
  withMeta,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { knownOr } from "../state/known.ts";
import { peerIdOf } from "../state/peer-id.ts";

/** n2 has not yet got what its leader sent just now. */
const inFlight = three.map((name) => {
  const standing = { current: name !== "n2", offline: false, activeMs: 4, lag: name === "n2" ? 3 : 0 };
  return { name, peer: peerIdOf(name), standing };
});

/** n1 leads it, and n2 says that n3 does. */
const atOdds = {
  ...whole(),
  replicas: knownOr(whole().replicas, []).map((one) => (one.server === "n2" ? { ...one, leader: "n3" } : one)),
};

const { jetstream } = sketchServer("n2");
/** A server whose disk is new. */
const emptied: typeof jetstream = "unseen" in jetstream ? jetstream : { ...jetstream, streams: 0 };

const rows: readonly PlanRow[] = [
  {
    story: "CP-03: nothing to do if everything is whole",
    situation: { servers: three, streams: [whole()], memory: [remembered("ORDERS", three)] },
    outlook: "whole",
    steps: [],
  },
  {
    story: "CP-03: nothing to do for a pending meta request, or for a follower that lacks only messages in flight",
    situation: {
      servers: three,
      streams: [replicated("ORDERS", ["+n1", "+n2", "+n3"], "n1", { peers: inFlight })],
      memory: [remembered("ORDERS", three)],
      later: (probe) => withMeta(probe, { pending: 1 }),
    },
    outlook: "whole",
    steps: [],
  },
  {
    story: "CP-03: nothing to do for a stream that is new since the first probe",
    situation: {
      servers: three,
      streams: [whole()],
      earlier: (probe) => ({ ...probe, accounts: probe.accounts.map((one) => ({ ...one, streams: [] })) }),
    },
    outlook: "whole",
    steps: [],
  },
  {
    story: "CP-04: one probe is not enough to act",
    situation: { servers: [...three, "!n4"], words: { gone: ["n4"] }, earlier: () => null },
    outlook: "wait",
    steps: ["wait:look-again waiting"],
  },
  {
    story: "CP-05: nothing is planned without the servers' own answers",
    situation: {
      servers: three,
      later: (probe) => ({ ...probe, sight: { ...probe.sight, system: { unseen: "no-system-credential" } } }),
    },
    outlook: "hold",
    steps: ["wait:sight blocked"],
  },
  {
    story: "CP-06: nothing is done while two servers claim to lead the meta group",
    situation: {
      servers: ["n1", "n2", "n3", "!n4", "n5"],
      offline: ["n4"],
      words: { gone: ["n4"] },
      streams: [replicated("ORDERS", ["+n1", "+n2", "xn4"], "n1")],
      meta: {
        claims: [
          { server: "n1", leader: "n1", size: 5 },
          { server: "n5", leader: "n5", size: 5 },
        ],
      },
    },
    outlook: "hold",
    steps: ["wait:partition blocked"],
  },
  {
    story: "CP-06: nothing is done if two servers claimed to lead in the earlier probe",
    situation: {
      servers: [...three, "!n4", "n5"],
      words: { gone: ["n4"] },
      earlier: (probe) =>
        withMeta(probe, {
          claims: [
            { server: "n1", leader: "n1", size: 5 },
            { server: "n5", leader: "n5", size: 5 },
          ],
        }),
    },
    outlook: "hold",
    steps: ["wait:partition blocked"],
  },
  {
    story: "CP-07: nothing is done if the leader hears a server that does not answer Relight",
    situation: {
      servers: [...three, "!n4", "!n5"],
      words: { gone: ["n4", "n5"] },
      silentMs: 3_000,
    },
    outlook: "hold",
    steps: ["wait:partition blocked"],
  },
  {
    story: "CP-06: two leaders of one stream, or two groups under one name, are only reported",
    situation: {
      servers: [...three, "!n4", "n5"],
      offline: ["n4"],
      words: { gone: ["n4"] },
      streams: [replicated("ORDERS", ["+n1", "+n2", "xn4"], "n1", { claimants: ["n1", "n2"] })],
    },
    outlook: "hold",
    steps: ["wait:partition blocked"],
  },
  {
    story: "CP-06: nothing is done while a server names another meta leader",
    situation: {
      servers: [...three, "!n4", "n5"],
      words: { gone: ["n4"] },
      meta: {
        claims: [
          { server: "n1", leader: "n1", size: 5 },
          { server: "n5", leader: "n3", size: 5 },
        ],
      },
    },
    outlook: "hold",
    steps: ["wait:partition blocked"],
  },
  {
    story: "CP-06: nothing is done if replicas of one stream name different leaders in both probes",
    situation: { servers: three, streams: [atOdds] },
    outlook: "hold",
    steps: ["wait:partition blocked"],
  },
  {
    story: "CP-06: different leaders in only one probe are an election",
    situation: {
      servers: three,
      streams: [atOdds],
      earlier: (probe) => ({ ...probe, accounts: probe.accounts.map((one) => ({ ...one, streams: [whole()] })) }),
    },
    outlook: "whole",
    steps: [],
  },
  {
    story: "CP-11: the quorum is not lowered if servers disagree on the size of the group: there may be two",
    situation: {
      servers: ["n1", "n2", "!n3", "!n4", "!n5"],
      words: { gone: ["n3", "n4", "n5"] },
      meta: {
        claims: [
          { server: "n1", leader: null, size: 5 },
          { server: "n2", leader: null, size: 3 },
        ],
      },
    },
    outlook: "hold",
    steps: ["wait:partition blocked"],
  },
  {
    story: "CP-11: a server with an emptied disk does not count when sizes are compared",
    situation: {
      servers: three.map((name) => (name === "n3" ? "!n3" : name)),
      words: { gone: ["n3"] },
      server: { n2: { jetstream: emptied } },
      meta: {
        leader: null,
        whyNoLeader: "no reachable server reports a leader",
        peers: { unseen: "not-told" },
        claims: [
          { server: "n1", leader: null, size: 3 },
          { server: "n2", leader: null, size: 4 },
        ],
      },
    },
    outlook: "act",
    steps: ["meta-rescue:meta ready", "wait:meta later"],
  },
  {
    story: "CP-08, CP-11: no rescue yet if the meta group had a leader in the earlier probe",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      words: { gone: ["n2", "n3"] },
      earlier: (probe) => withMeta(probe, { leader: "n1", whyNoLeader: null }),
    },
    outlook: "wait",
    steps: ["wait:look-again waiting"],
  },
  {
    story: "CP-08: Relight looks again if the meta leader changed between the probes",
    situation: {
      servers: [...three, "!n4", "n5"],
      words: { gone: ["n4"] },
      earlier: (probe) => withMeta(probe, { leader: "n2", claims: [] }),
    },
    outlook: "wait",
    steps: ["wait:look-again waiting"],
  },
  {
    story: "CP-10: without --gone a meta group below its quorum waits for its members",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      silentMs: 9_000_000,
      streams: [replicated("A", ["+n1", "-n2", "-n3"], null)],
    },
    outlook: "blocked",
    steps: ["wait:meta blocked"],
  },
  {
    story: "CP-11: meta group below its quorum, 2.15: back up, salvage, lower the quorum",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      words: { gone: ["n2", "n3"] },
      streams: [
        replicated("ONE", ["+n1"], "n1"),
        replicated("ORDERS", ["+n1", "-n2", "-n3"], null, { allowDirect: true }),
      ],
    },
    outlook: "act",
    steps: ["back-up-first:APP/ONE ready", "salvage:APP/ORDERS ready", "meta-rescue:meta later", "wait:meta later"],
  },
  {
    story: "CP-11: streams with a backup are not backed up again, and a server without a meta leader is not starting",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      server: { n1: { health: { ok: false, errors: ["JetStream has not established contact with a meta leader"] } } },
      words: { gone: ["n2", "n3"] },
      streams: [
        replicated("ONE", ["+n1"], "n1"),
        replicated("ORDERS", ["+n1", "-n2", "-n3"], null, { allowDirect: true }),
      ],
      backups: [backup("ONE"), backup("ORDERS")],
    },
    outlook: "act",
    steps: ["meta-rescue:meta ready", "wait:meta later"],
  },
  {
    story: "CP-11: a server that is still starting is waited for, and --gone is not asked for again",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      server: { n1: { health: { ok: false, errors: ["failed to be ready for connections"] } } },
      words: { gone: ["n2", "n3"] },
    },
    outlook: "wait",
    steps: ["wait:meta waiting"],
  },
  {
    story: "CP-11: the quorum is lowered only if --gone names every missing member",
    situation: { servers: ["n1", "!n2", "!n3"], words: { gone: ["n2"] } },
    outlook: "blocked",
    steps: ["wait:meta blocked"],
  },
  {
    story: "CP-11: --gone is not needed for a server that was removed before",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      words: { gone: ["n2", "n3"] },
      ledger: rememberingServer("n4", 900_000, 600_000),
    },
    outlook: "act",
    steps: ["meta-rescue:meta ready", "wait:meta later"],
  },
  {
    story: "CP-11: a server that only the ledger knows may still be a member",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      words: { gone: ["n2", "n3"] },
      ledger: rememberingServer("n4", 900_000, null),
    },
    outlook: "blocked",
    steps: ["wait:meta blocked"],
  },
  {
    story: "CP-12: meta group below its quorum, 2.10: new servers give it back",
    situation: { version: "2.10.27", servers: ["n1", "!n2", "!n3"], words: { gone: ["n2", "n3"] } },
    outlook: "blocked",
    steps: ["add-node:meta ready"],
  },
  {
    story: "CP-13: meta group below its quorum, 2.12 to 2.14: servers under all old names, or a new cluster",
    situation: {
      version: "2.12.4",
      servers: ["n1", "!n2", "!n3"],
      words: { gone: ["n2", "n3"] },
      streams: [replicated("ONE", ["+n1"], "n1")],
    },
    outlook: "act",
    steps: ["back-up-first:APP/ONE ready", "ask:meta blocked"],
  },
  {
    story: "CP-14: during a rescue dead servers are removed, although the group is below its normal quorum",
    situation: {
      servers: ["n1", "!n2", "!n3"],
      words: { gone: ["n2", "n3"] },
      streams: [replicated("ORDERS", ["+n1", "-n2", "-n3"], null)],
      memory: [remembered("ORDERS", three)],
      meta: {
        leader: "n1",
        whyNoLeader: null,
        claims: [{ server: "n1", leader: "n1", size: 3 }],
        rescue: true,
        peers: ["n1", "n2", "n3"].map((name) => ({
          name,
          peer: name,
          standing: { current: name === "n1", offline: false, activeMs: name === "n1" ? 0 : 60_000, lag: 0 },
        })),
      },
    },
    outlook: "act",
    steps: [
      "add-node:in cluster C ready",
      "peer-remove:n2 ready",
      "wait:healed:n2 later",
      "peer-remove:n3 later",
      "wait:healed:n3 later",
    ],
  },
];

describe("the plan of a cluster", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));

  it("CP-11: lowers the quorum to what the living members can reach, and gives the risk", () => {
    const five = planOf({ servers: ["n1", "n2", "!n3", "!n4", "!n5"], words: { gone: ["n3", "n4", "n5"] } });
    const rescue = five.steps.find(({ kind }) => kind === "meta-rescue");
    assert.equal(rescue?.arguments.quorumNeeded, 2);
    assert.match(rescue?.risk ?? "", /split brain/);
    assert.equal(rescue?.safe, false);
  });

  it("CP-12: counts how many servers the quorum needs", () => {
    const made = planOf({ version: "2.9.25", servers: ["n1", "!n2", "!n3"], words: { gone: ["n2", "n3"] } });
    assert.match(made.steps[0]?.why ?? "", /2 new servers/);
  });

  it("CP-09: is complete only if Relight can do all of it", () => {
    assert.equal(planOf({ servers: three, streams: [whole()] }).complete, true);
    const spare = { servers: withSpare, ...n3Gone };
    const streams = [replicated("ORDERS", ["+n1", "+n2", "xn3"], "n1")];
    assert.equal(planOf({ ...spare, streams }).complete, true);
    assert.equal(planOf({ ...spare, servers: ["n1", "n2", "!n3"], streams }).complete, false);
    assert.equal(planOf({ servers: ["n1", "n2", "!n3", "n4"], streams }).complete, true, "waiting is no person's work");
  });

  it("says how a removed server may come back, and how the server version behaves", () => {
    const made = planOf({ version: "2.12.4", servers: ["n1", "n2", "!n3", "n4"], words: { gone: ["n3"] } });
    assert.match(made.notes.join("\n"), /only rejoin with an empty store directory/);
    assert.match(made.notes.join("\n"), /Remove all lost servers/);
    assert.match(
      planOf({ version: "2.10.27", servers: ["n1", "n2", "!n3", "n4"], words: { gone: ["n3"] } }).notes.join("\n"),
      /before it is committed/,
    );
  });
});
