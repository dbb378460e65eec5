import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  created,
  disabledServer,
  firstStream,
  ledgerEntry,
  liveStream,
  noAnswer,
  owed,
  recreatedAt,
  replicaAt,
  type Scenario,
  startingServer,
  stepFor,
  stepStates,
  stepsFor,
  streamSettings,
  viewFor,
  withAccount,
  withShop,
} from "../../../test/support/situation-parts.ts";
import { sketchPeer } from "../../../test/support/sketch-cluster.ts";
import {
  backup,
  before,
  mirrorOf,
  n3Gone,
  now,
  remembered,
  rememberingServer,
  replicated,
  shortOfN3,
  three,
  whole,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import type { Probe } from "../state/cluster-state.ts";
import type { ObservedReplica, ObservedStream } from "../state/observed-stream.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { pendingBackup } from "../state/pending-restores.ts";
import { planLeaderless } from "./plan-leaderless.ts";
import { defaultThresholds } from "./plan-request.ts";
import { isEvicting } from "./survivors.ts";

const desired = { peers: ["n1", "n2"], type: "catchup", description: "" };
const degraded = { servers: withSpare, ...n3Gone, streams: [shortOfN3()] };
const besideMove = (leader: string | null, ...replicas: readonly ObservedReplica[]): Scenario => ({
  streams: [shortOfN3(), replicated("ONE", ["+n1", "+n2"], leader, { desired, replicas })],
});
const sixServers = [...withSpare, "n5", "n6"];
const waitsForMove = ["wait:move:APP/ONE"];

decisionTable(
  "a server's removal waits",
  (scenario: Scenario) => stepFor({ ...degraded, ...scenario }, "peer-remove:n3").after,
  {
    "for nothing by default": [{}, []],
    "for a meta group change": [{ meta: { pending: 1 } }, ["wait:meta-change"]],
    "for any starting server": [{ servers: sixServers, server: { n5: startingServer } }, ["wait:starting:n5"]],
    "for any move with a leader": [besideMove("n1", replicaAt("n1", 0)), waitsForMove],
    "for any move with a message": [besideMove(null, replicaAt("n1", 0), replicaAt("n2", 1)), waitsForMove],
    "for any move with unknown content": [besideMove(null), waitsForMove],
    "not for a move of nothing": [besideMove(null, replicaAt("n1", 0)), []],
    "for a stuck move to be cancelled": [
      { ...besideMove("n1"), memory: [ledgerEntry({ movingSince: before(600_000) })] },
      ["cancel-move:APP/ONE"],
    ],
    "for a lagging replica that the quorum needs": [
      { streams: [replicated("ONE", ["+n1", "~n2", "xn3"], "n1")] },
      ["wait:catch-up:APP/ONE"],
    ],
    "not for one that it does not need": [
      { servers: sixServers, streams: [replicated("ONE", ["+n1", "~n2", "xn3", "+n4", "+n5"], "n1")] },
      [],
    ],
    "for an election and a spare server": [
      { servers: ["n1", "n2", "!n3"], streams: [replicated("ONE", ["+n1", "+n2", "xn3"], null)] },
      ["wait:leader:APP/ONE", "add-node:in cluster C"],
    ],
    "for a stable leader": [
      { earlier: withAccount({ streams: [{ ...shortOfN3(), leader: "n2" }] }) },
      ["wait:leader:APP/ORDERS"],
    ],
  },
);

const stale = (name: string): ObservedStream => replicated(name, ["+n1", "+n2", "xn9"], "n1");
it("stale peers are removed one at a time, after servers and before stubs", () => {
  const scenario = {
    ...degraded,
    streams: [stale("A"), stale("B"), liveStream(0)],
    memory: [ledgerEntry()],
    backups: [backup("ONE")],
  };
  const waits = ["wait:healed:n3", "wait:healed:APP/A>n9", "wait:healed:APP/B>n9"];
  assert.deepEqual(stepFor(scenario, "peer-remove:APP/A>n9").after, [waits[0]]);
  assert.deepEqual(stepFor(scenario, "peer-remove:APP/B>n9").after, [waits[1]]);
  assert.deepEqual(stepFor(scenario, "delete-stub:APP/ONE").after, waits);
});

decisionTable(
  "a stale peer's removal",
  (scenario: Scenario) => stepsFor(scenario).find(({ kind }) => kind === "peer-remove")?.state,
  {
    "is ready with a spare server": [{ streams: [stale("A")] }, "ready"],
    "always needs a spare server": [
      { servers: ["n1", "n2"], streams: [stale("A")], words: { withoutSpare: true } },
      "later",
    ],
    "needs a quorum": [{ streams: [replicated("A", ["+n1", "xn9"], "n1")] }, undefined],
    "is not planned during a move": [{ streams: [{ ...stale("A"), desired }] }, undefined],
    "is not planned for diverged replicas": [
      { streams: [{ ...stale("A"), replicas: [{ ...replicaAt("n1", 500), lost: 1 }] }] },
      undefined,
    ],
  },
);

const leaderless = (changes: Parameters<typeof replicated>[3] = {}): Scenario => ({
  streams: [replicated("ONE", ["+n1", "+n2", "+n3"], null, changes)],
});

decisionTable(
  "after a failed step-down",
  (scenario: Scenario) => {
    const memory = [
      remembered("ONE", three, { leaderlessSince: before(9e5), stepDownAt: before(defaultThresholds.electionMs) }),
    ];
    const view = viewFor({ version: "2.10.27", ...leaderless(), memory, backups: [backup("ONE")], ...scenario });
    return planLeaderless(view, firstStream(view)).map(({ kind, state, safe, blockers }) =>
      [kind, state, ...(safe ? ["safe"] : []), ...blockers.map(({ code }) => code)].join(" "),
    );
  },
  {
    "a backed-up stream is scaled down": [{}, ["scale-down ready"]],
    "a short backup blocks that": [{ backups: [backup("ONE", 499)] }, ["scale-down blocked no-copy"]],
    "a readable stream is salvaged first": [
      { ...leaderless({ allowDirect: true }), backups: [backup("ONE", 499)] },
      ["salvage ready safe", "scale-down later"],
    ],
    "unreported replicas block it": [leaderless({ replicas: [] }), ["scale-down blocked no-copy survivor-unseen"]],
    "a starting peer delays it": [{ server: { n2: startingServer } }, ["wait waiting safe"]],
    "a dead peer rules it out": [{ servers: withSpare }, ["ask blocked person"]],
  },
);

const belowQuorum = (changes: Parameters<typeof replicated>[3] = {}): Scenario => ({
  ...degraded,
  version: "2.10.27",
  streams: [replicated("ONE", ["+n1", "xn3"], null, changes)],
});

decisionTable(
  "a scale-down below quorum waits",
  (scenario: Scenario) => stepFor({ ...belowQuorum(), ...scenario }, "scale-down:APP/ONE").after,
  {
    "for a starting survivor": [{ server: { n1: startingServer } }, ["wait:starting:n1"]],
    "for a salvage if the backup is short": [
      { ...belowQuorum({ allowDirect: true }), backups: [backup("ONE", 499)] },
      ["salvage:APP/ONE"],
    ],
    "for no salvage if it is complete": [{ ...belowQuorum({ allowDirect: true }), backups: [backup("ONE")] }, []],
    "for the offline flag": [
      { ...belowQuorum({ peers: [sketchPeer("xn1"), sketchPeer("-n3")] }), offline: [] },
      ["wait:offline:APP/ONE"],
    ],
    "not if the stream's group has set that flag": [
      { ...belowQuorum({ peers: [sketchPeer("+n1"), { ...sketchPeer("xn3"), name: null }] }), offline: [] },
      [],
    ],
  },
);

describe("a scale-down below quorum", () => {
  it("must keep the survivor's messages, and needs confirmation", () => {
    const step = stepFor(belowQuorum({ replicas: [replicaAt("n1", 500), replicaAt("n4", 900)] }), "scale-down:APP/ONE");
    assert.deepEqual([step.arguments.lastSeq, step.arguments.replicas, step.safe], [500, 1, false]);
  });

  it("expects the offline flag 165 s after the last contact", () => {
    assert.equal(stepFor({ ...belowQuorum(), offline: [] }, "wait:offline:APP/ONE").until, before(25_000 - 165_000));
  });

  it("is not planned for a moving or diverged stream", () => {
    for (const changes of [{ desired }, { replicas: [{ ...replicaAt("n1", 500), lost: 1 }] }]) {
      assert.ok(!stepsFor(belowQuorum(changes)).some(({ kind }) => kind === "scale-down"));
    }
  });
});

decisionTable(
  "a peer change is an eviction",
  (gone: readonly string[]) => {
    const view = viewFor({
      servers: [...three, "!n4", "!n5"],
      words: { gone },
      streams: [replicated("ONE", ["+n1", "xn4", "xn5"], null, { desired })],
    });
    return isEvicting(view, firstStream(view));
  },
  { "if all dead peers are gone": [["n4", "n5"], true], "not if one may return": [["n4"], false] },
);

decisionTable(
  "lowering the meta quorum",
  (scenario: Scenario) => {
    const step = stepsFor({ servers: ["n1", "!n2", "!n3"], words: { gone: ["n2", "n3"] }, ...scenario }).find(
      ({ kind }) => kind === "meta-rescue",
    );
    return step ? [step.state, step.safe, step.arguments.quorumNeeded] : "not planned";
  },
  {
    "needs confirmation": [{}, ["ready", false, 1]],
    "waits for backups": [{ streams: [liveStream(5)] }, ["later", false, 1]],
    "needs every missing member to be named": [{ meta: { size: 4 } }, "not planned"],
    "needs every silent server to be named": [
      { servers: ["n1", "!n2", "!n3", "!n4"], meta: { size: 3 } },
      "not planned",
    ],
    "is ruled out by a disabled server": [
      { servers: ["n1", "!n2", "!n3", "n4"], meta: { size: 3 }, server: { n4: disabledServer } },
      "not planned",
    ],
    "is ruled out if no member is missing": [
      { servers: three, meta: { leader: null, claims: [] }, words: {} },
      "not planned",
    ],
  },
);

decisionTable(
  "restores stop for a mass loss",
  ({ intact, deleted = [] }: { intact: string[]; deleted?: string[] }) => {
    const memory = [
      ...["A", "B", ...intact].map((name) => remembered(name, three)),
      ...deleted.map((name) => remembered(name, three, { goneOnRequestAt: now })),
    ];
    return stepFor({ memory, streams: intact.map((name) => whole(name)), backups: [backup("A")] }, "restore:APP/A")
      .after;
  },
  {
    "of half the streams": [{ intact: ["C", "D"], deleted: ["E"] }, ["ask:census"]],
    "but not of fewer": [{ intact: ["C", "D", "E"] }, []],
  },
);

describe("the steps that replace a lost stream", () => {
  const lost = { memory: [ledgerEntry()], backups: [backup("ONE", 500, { created })], words: { restore: ["APP/ONE"] } };
  const givesUp = [
    { account: "APP", stream: "ONE", backup: pendingBackup(backup("ONE", 500, { created })), lacks: null },
  ];

  it("record the backup with the stub's deletion", () => {
    const scenario = { ...lost, streams: [liveStream(0)] };
    const deletion = stepFor(scenario, "delete-stub:APP/ONE");
    assert.deepEqual(
      [deletion.givesUp, deletion.arguments.newer, deletion.arguments.lastSeq],
      [givesUp, "follow", null],
    );
    const restore = stepFor(scenario, "restore:APP/ONE");
    assert.deepEqual([restore.after, restore.givesUp, restore.undo], [[deletion.id], [], "delete the restored stream"]);
    assert.partialDeepStrictEqual(restore.arguments, {
      backup: owed.backup,
      created,
      takenAt: owed.takenAt,
      lastSeq: 500,
      replicas: null,
      newer: null,
    });
  });

  it("record the backup with a merge, and delete nothing", () => {
    const steps = stepsFor({ ...lost, streams: [liveStream(1, { created: recreatedAt })] });
    assert.deepEqual(
      steps.map((step) => [step.kind, step.givesUp, step.arguments.newer]),
      [["restore", givesUp, "follow"]],
    );
    assert.match(steps[0]?.evidence[1] ?? "", /500 messages\. The restore will keep 1 existing message$/);
  });

  it("do not scale a live bucket down", () => {
    const streams = [replicated("KV_a", ["+n1", "+n2", "+n3"], "n1", { lastSeq: 1 })];
    const steps = stepsFor({ streams, backups: [backup("KV_a")], words: { ifExists: "merge" } });
    assert.deepEqual(
      steps.map((step) => [step.kind, step.arguments.replicas]),
      [["restore", null]],
    );
  });

  it("back up a mirror in another account first, given its credentials", () => {
    const copy = liveStream(600, {
      config: streamSettings({ mirror: { name: "ONE", external: "app.API", account: "APP" } }),
    });
    const waits = (later: (probe: Probe) => Probe) =>
      stepFor({ ...lost, streams: [liveStream(0)], later }, "delete-stub:APP/ONE").after;
    assert.deepEqual(waits(withShop([copy])), ["back-up-first:SHOP/ONE"]);
    assert.deepEqual(waits(withShop([copy], { unseen: "no-account-credential" })), []);
  });
});

it("the removal of a stream's peer names that peer, and needs confirmation", () => {
  const emptiedPeer = {
    ...degraded,
    version: "2.14.6",
    streams: [replicated("ONE", ["+n1", "+n2", "xn3"], null, { replicas: [replicaAt("n1", 500), replicaAt("n2", 0)] })],
  };
  const stalePeer = { streams: [stale("ONE")], ledger: rememberingServer("n9", 90_000, 60_000) };
  for (const [server, scenario] of Object.entries({ n2: emptiedPeer, n9: stalePeer })) {
    const { target, safe } = stepFor(scenario, `peer-remove:APP/ONE>${server}`);
    assert.deepEqual(
      [target, safe],
      [{ server, peer: peerIdOf(server), account: "APP", stream: "ONE", consumer: null }, false],
    );
  }
});

it("a stale peer is not removed during an election", () => {
  assert.ok(
    !stepsFor({ streams: [replicated("A", ["+n1", "+n2", "xn9"], null)] }).some(({ kind }) => kind === "peer-remove"),
  );
});

it("a salvage must reach the survivor's last sequence", () => {
  assert.equal(stepFor(belowQuorum({ allowDirect: true }), "salvage:APP/ONE").arguments.lastSeq, 500);
});

it("a stream whose leader just died is salvaged before the meta quorum is lowered", () => {
  const streams = [replicated("ONE", ["+n1", "-n2", "-n3"], "n2", { allowDirect: true })];
  assert.deepEqual(
    stepFor({ servers: ["n1", "!n2", "!n3"], words: { gone: ["n2", "n3"] }, streams }, "meta-rescue:meta").after,
    ["salvage:APP/ONE"],
  );
});

describe("a drain", () => {
  it("needs a spare server even if fewer replicas are accepted", () => {
    for (const version of ["2.10.27", "2.15.1"]) {
      const steps = stepsFor({ version, streams: [whole()], words: { drain: ["n3"], withoutSpare: true } });
      assert.deepEqual(steps.find(({ kind }) => kind === "move" || kind === "evacuate")?.after, [
        "add-node:in cluster C",
      ]);
    }
  });

  it("empties and stops one server at a time", () => {
    const steps = stepsFor({ streams: [liveStream(5)], words: { drain: ["n1", peerIdOf("n2")] } });
    assert.deepEqual(
      steps.map(({ id, after }) => [id, ...after]),
      [
        ["evacuate:n1"],
        ["wait:empty:n1", "evacuate:n1"],
        ["ask:stop:n1", "wait:empty:n1"],
        ["ask:stop:n2", "ask:stop:n1"],
      ],
    );
  });

  it("does not start while a stream lacks a replica", () => {
    assert.deepEqual(
      stepStates({ streams: [replicated("A", ["+n1", "+n2", "+n3"], "n1", { wanted: 5 })], words: { drain: ["n1"] } }),
      ["add-node:in cluster C ready"],
    );
  });
});

decisionTable(
  "an account that could not be opened",
  (released: string) =>
    stepStates({
      words: { released: [released] },
      later: (probe) => ({
        ...probe,
        sight: { ...probe.sight, unopened: [{ account: "SHOP", reason: "", hint: "" }] },
      }),
    }),
  {
    "is skipped if all of it is released": ["SHOP/*", []],
    "is reported if only one stream is": ["SHOP/ONE", ["ask:account SHOP blocked"]],
  },
);

decisionTable(
  "an unlisted account blocks a removal",
  (released: string) =>
    stepFor(
      { ...degraded, later: withShop([], noAnswer), words: { gone: ["n3"], released: [released] } },
      "peer-remove:n3",
    ).state,
  {
    "unless all of it is released": ["SHOP/*", "ready"],
    "if only one stream is": ["SHOP/ONE", "blocked"],
    "if another account is": ["SHOPS/*", "blocked"],
  },
);

decisionTable(
  "the restore of a lost mirror's origin waits",
  (mirror: ObservedStream) =>
    stepFor(
      {
        streams: [mirrorOf("ONE", mirror)],
        memory: [ledgerEntry(), remembered("COPY", ["n1"], { deletedAt: now })],
        backups: [backup("ONE"), backup("COPY")],
        words: { ifExists: "merge" },
      },
      "restore:APP/ONE",
    ).after,
  {
    "for the deletion of the mirror's stub": [liveStream(0, { name: "COPY" }), ["delete-stub:APP/COPY"]],
    "for nothing if the mirror is merged": [liveStream(0, { name: "COPY", created: recreatedAt }), []],
  },
);
