import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchServer } from "../../../test/support/sketch-cluster.ts";
import {
  backup,
  before,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  shortOfN3,
  sketchRequest,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import type { ObservedAccount, ObservedStream, Probe } from "../state/cluster-state.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { type Before, planRemovals } from "./plan-removals.ts";
import { viewOf } from "./view.ts";

type Sketch = Partial<Situation> & { readonly first?: Partial<Before> };

/** Unless the sketch says otherwise, n3 of five servers is gone. */
function stepsOf({ first, words, ...situation }: Sketch): readonly PlanStep[] {
  const servers = ["n1", "n2", "!n3", "n4", "n5"];
  const view = viewOf(sketchRequest({ servers, offline: ["n3"], words: { gone: ["n3"], ...words }, ...situation }));
  return planRemovals(view, { steps: new Map(), blockers: new Map(), always: [], short: new Set(), ...first });
}

const removalOf = (sketch: Sketch): PlanStep =>
  stepsOf(sketch).find(({ id }) => id === "peer-remove:n3") ?? assert.fail("no removal");

/** The codes of the blockers, or else whether it may be automatic; then the streams that lose their last replica. */
function verdictOf(sketch: Sketch): string {
  const { blockers, safe, givesUp } = removalOf(sketch);
  const verdict = blockers.map(({ code }) => code).join(" ") || (safe ? "safe" : "asks");
  return [verdict, ...givesUp.map(({ stream }) => `gives up ${stream}`)].join(", ");
}

const itJudges = (rules: readonly (readonly [string, Sketch, string])[]): void => {
  for (const [rule, sketch, verdict] of rules) it(rule, () => assert.equal(verdictOf(sketch), verdict));
};

const twoGone = { servers: ["n1", "!n2", "!n3", "n4", "n5"], offline: ["n2", "n3"], words: { gone: ["n2", "n3"] } };
const onlyOnN3 = { streams: [unanswered("ONE")], memory: [remembered("ONE", ["n3"])] };
const desired = { peers: ["n4"], type: "catchup", description: "" };
const blocker = { code: "other", text: "why", hint: "" };
const holding = (server: string, lastSeq: number, lost = 0) => ({
  server,
  state: { messages: lastSeq, bytes: lastSeq, firstSeq: 1, lastSeq, deleted: 0 },
  lost,
  leader: null,
});

describe("the removal of a server, by the streams on it", () => {
  const degraded = { streams: [shortOfN3()] };
  const damaged = { replicas: [holding("n2", 500, 1)] };
  const belowQuorum = (changes: Partial<ObservedStream>, more: Sketch = {}): Sketch => ({
    ...twoGone,
    version: "2.14.6",
    streams: [replicated("ONE", ["+n1", "xn2", "xn3"], null, changes)],
    ...more,
  });
  const empty = { replicas: [holding("n1", 0)] };
  const saved = { backups: [backup("ONE")] };
  itJudges([
    ["is safe without any", {}, "safe"],
    ["is safe if each keeps its quorum and its leader", degraded, "safe"],
    ["asks if one has no leader", { streams: [whole("A"), replicated("B", ["+n1", "+n2", "xn3"], null)] }, "asks"],
    [
      "asks if one has another dead peer",
      {
        ...twoGone,
        servers: [...twoGone.servers, "n6"],
        streams: [replicated("S", ["+n1", "xn2", "xn3", "+n4", "+n5"], "n1")],
      },
      "asks",
    ],
    ["asks if one will be short of a replica", { ...degraded, first: { short: new Set(["APP/ORDERS"]) } }, "asks"],
    ["is blocked if the replicas of one differ", { streams: [{ ...shortOfN3(), ...damaged }] }, "diverged"],
    ["ignores those on other servers", { streams: [replicated("S", ["+n1", "+n2"], "n1", damaged)] }, "safe"],
    ["leaves a move with a quorum to the steps before", { streams: [{ ...shortOfN3(), desired }] }, "safe"],
    ["is safe if a fresh backup covers a last replica", { ...onlyOnN3, ...saved }, "safe, gives up ONE"],
    ["is blocked without that backup", onlyOnN3, "r1-uncovered, gives up ONE"],
    ["is blocked by one that may have been anywhere", { streams: [unanswered("ONE")] }, "r1-uncovered, gives up ONE"],
    [
      "takes no backup for that of another stream",
      {
        streams: [unanswered("A"), unanswered("ONE")],
        memory: ["A", "ONE"].map((name) => remembered(name, ["n3"])),
        ...saved,
      },
      "r1-uncovered, gives up A, gives up ONE",
    ],
    [
      "asks if one of several is not safe, wherever it stands",
      { streams: [unanswered("ONE"), shortOfN3()], ...saved },
      "asks, gives up ONE",
    ],
    [
      "asks if a copy loses its last replica",
      { ...onlyOnN3, ...saved, memory: [remembered("ONE", ["n3"], { origins: ["ORDERS"] })] },
      "asks, gives up ONE",
    ],
    ["asks if one is below its quorum", belowQuorum({}, saved), "asks"],
    ["is blocked if that one is moving", belowQuorum({ desired }), "moving"],
    ["asks if that move only evicts dead peers", belowQuorum({ desired }, { version: "2.15.1" }), "asks"],
    ["gives it up if its survivor is empty and a backup is not", belowQuorum(empty, saved), "asks, gives up ONE"],
    ["keeps it without a backup", belowQuorum(empty), "asks"],
    ["keeps it if the backup is empty too", belowQuorum(empty, { backups: [backup("ONE", 0)] }), "asks"],
    ["keeps it if no survivor has reported", belowQuorum({ replicas: [] }, saved), "asks"],
    [
      "keeps it if one survivor has messages",
      belowQuorum({ replicas: [holding("n1", 0), holding("n4", 1)] }, saved),
      "asks",
    ],
  ]);
});

describe("the removal of a server, by the room on the others", () => {
  const { jetstream } = sketchServer("n4");
  const withFree = (freeStorage: number): Sketch => ({
    streams: [shortOfN3()],
    server: { n4: { jetstream: { ...jetstream, freeStorage } } },
  });
  itJudges([
    ["is safe if every candidate has room for the stream", withFree(50_000), "safe"],
    ["asks if the meta leader may choose one without", withFree(49_999), "asks"],
  ]);

  it("names that server in its evidence", () => {
    const isNamed = (free: number): boolean =>
      /place the replica on n4/.test(removalOf(withFree(free)).evidence.join());
    assert.deepEqual([50_000, 49_999].map(isNamed), [false, true]);
  });
});

describe("the removal of a server, by streams that were lost elsewhere", () => {
  const emptied = { streams: [replicated("ONE", ["+n1"], "n1", { lastSeq: 0 })], memory: [remembered("ONE", ["n3"])] };
  const consumer = { name: "a", durable: true, replicas: 1, servers: ["n3"], delivered: 90, ackFloor: 80 };
  const settings = { storage: "file", ackPolicy: "explicit", leader: "n1", peers: [], ackPending: 0 } as const;
  const reset = { ...consumer, ...settings, delivered: 0, ackFloor: 0 };
  itJudges([
    ["is blocked if its disk may have the last copy", emptied, "last-copy"],
    [
      "is blocked by that beside other streams",
      { ...emptied, streams: [...emptied.streams, shortOfN3()] },
      "last-copy",
    ],
    ["goes on if a backup covers the stream", { ...emptied, backups: [backup("ONE")] }, "safe"],
    ["goes on if the stream was never on it", { ...emptied, memory: [remembered("ONE", ["n1"])] }, "safe"],
    [
      "does not count a stream that is still on it",
      { ...emptied, streams: [shortOfN3(), replicated("ONE", ["+n1", "+n2", "xn3"], "n1", { lastSeq: 0 })] },
      "safe",
    ],
    [
      "goes on if only a consumer was reset",
      {
        streams: [replicated("ONE", ["+n1"], "n1", { consumers: [reset] })],
        memory: [remembered("ONE", ["n3"], { consumers: [consumer] })],
      },
      "safe",
    ],
  ]);
});

describe("the removal of a server, by accounts that do not list their streams", () => {
  const unlisted = (inventory: ObservedAccount["inventory"]): Sketch => ({
    later: (probe: Probe) => ({ ...probe, accounts: [...probe.accounts, { name: "B", inventory, streams: [] }] }),
  });
  const noCredential = unlisted({ unseen: "no-account-credential", detail: "none was given" });
  const inRepository = { backups: [backup("ONE", 500, { account: "B", isListed: true })] };
  const onlyInLedger = { memory: [remembered("ONE", ["n2"], { account: "B" })], words: { released: ["B/ONE"] } };
  const neverSeen = { server: { n3: { lastSeen: null } } };
  itJudges([
    ["is blocked by one that a server knows", noCredential, "inventory-unseen"],
    ["asks if all its streams are released", { ...noCredential, words: { released: ["B/*"] } }, "asks"],
    [
      "is blocked if another account is released",
      { ...noCredential, words: { released: ["APP/*"] } },
      "inventory-unseen",
    ],
    ["takes its streams from a repository", { ...noCredential, ...inRepository }, "asks, gives up ONE"],
    [
      "does that if the servers did not tell",
      { ...unlisted({ unseen: "not-told" }), ...inRepository },
      "asks, gives up ONE",
    ],
    [
      "does not if a server outside the cluster has answered",
      { ...unlisted({ unseen: "not-told", detail: "leaf answers too" }), ...inRepository },
      "inventory-unseen",
    ],
    ["trusts a recent ledger for one that no server knows", onlyInLedger, "asks, gives up ONE"],
    [
      "does not trust a ledger that never saw the server",
      { ...onlyInLedger, ...neverSeen },
      "inventory-unseen, gives up ONE",
    ],
    [
      "needs no ledger for one that lists them",
      { ...neverSeen, streams: [shortOfN3()], memory: [remembered("ORDERS", ["n1"])] },
      "safe",
    ],
  ]);

  it("needs no ledger for one that is released", () => {
    assert.equal(verdictOf({ ...onlyInLedger, ...neverSeen, words: { released: ["B/*"] } }), "asks, gives up ONE");
  });

  it("has the age of the ledger and the repository's list as evidence", () => {
    const lines = (sketch: Sketch): number => removalOf(sketch).evidence.length;
    assert.deepEqual([{}, neverSeen, { ...noCredential, ...inRepository }].map(lines), [0, 1, 2]);
  });
});

describe("the removal of a server, by the meta group", () => {
  const minority = { servers: ["n1", "!n2", "!n3"], staleLeader: true };
  itJudges([
    ["goes on with exactly a quorum", { servers: ["n1", "n2", "!n3"] }, "safe"],
    ["is blocked below it", minority, "meta-quorum"],
    ["goes on while the quorum is lowered", { ...minority, meta: { rescue: true } }, "safe"],
  ]);

  it("is not planned for a server that is no member", () => {
    const servers = ["n1", "n2", "n4"];
    assert.deepEqual(stepsOf({ servers, ledger: rememberingServer("n3", 60_000, 30_000) }), []);
  });

  it("is checked again just before, by the operator's word or else by the offline flag", () => {
    const codes = (sketch: Sketch): readonly string[] => removalOf(sketch).precondition.map(({ code }) => code);
    const around = (proof: string): readonly string[] => [
      ...["one-meta-leader", "meta-quorum", "server-silent", proof, "no-change-in-flight"],
      ...["streams-at-quorum", "r1-covered", "inventory-complete", "candidates"],
    ];
    assert.deepEqual(codes({}), around("fenced"));
    const longSilent = { words: { gone: [] }, silentMs: 700_000, server: { n3: { lastSeen: before(700_000) } } };
    assert.deepEqual(codes(longSilent), around("offline-flagged"));
  });
});

it("the removal of a server has evidence of each stream on it, and of each consumer that is only there", () => {
  const audit = { name: "audit", durable: true, replicas: 1, servers: ["n3"], delivered: 90, ackFloor: 80 };
  const memory = [remembered("ORDERS", ["n1", "n2", "n3"], { consumers: [audit] })];
  const { evidence } = removalOf({ streams: [shortOfN3(), replicated("ELSE", ["+n1"], "n1")], memory });
  assert.deepEqual(
    evidence.map((line) => /APP\/\w+(?: > \w+)?/.exec(line)?.[0]),
    ["APP/ORDERS", "APP/ORDERS > audit"],
  );
});

describe("the order of removals", () => {
  const order = (sketch: Sketch): readonly string[] =>
    stepsOf(sketch).map(({ id, after, target }) => `${id} of ${target.server} after ${after.join() || "nothing"}`);

  it("is one at a time, each after the last one has healed", () => {
    assert.deepEqual(order(twoGone), [
      "peer-remove:n2 of n2 after nothing",
      "wait:healed:n2 of n2 after peer-remove:n2",
      "peer-remove:n3 of n3 after wait:healed:n2",
      "wait:healed:n3 of n3 after peer-remove:n3",
    ]);
  });

  it("puts a blocked one last", () => {
    const firstWith = (home: string): string | undefined =>
      stepsOf({ ...twoGone, ...onlyOnN3, memory: [remembered("ONE", [home])] })[0]?.id;
    assert.deepEqual(["n2", "n3"].map(firstWith), ["peer-remove:n3", "peer-remove:n2"]);
    const bothBlocked = stepsOf({ ...twoGone, streams: [unanswered("ONE")] });
    assert.equal(bothBlocked[0]?.id, "peer-remove:n2");
  });

  it("takes over the steps and blockers of the server's own streams, each once", () => {
    const streams = [shortOfN3(), { ...shortOfN3(), name: "TWO" }, replicated("ELSE", ["+n1"], "n1")];
    const another = { ...blocker, text: "another reason" };
    const first = {
      always: ["always"],
      steps: new Map(streams.map(({ name }) => [`APP/${name}`, [name]])),
      blockers: new Map([
        ["APP/ORDERS", [blocker]],
        ["APP/TWO", [blocker, another]],
        ["APP/ELSE", [{ ...blocker, code: "else" }]],
      ]),
    };
    const { after, blockers } = removalOf({ streams, first });
    assert.deepEqual(after, ["always", "ORDERS", "TWO"]);
    assert.deepEqual(blockers, [blocker, another]);
  });
});
