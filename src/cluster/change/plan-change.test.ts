import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type PeerSketch,
  sketchClusterState,
  sketchProbe,
  sketchStream,
} from "../../../test/support/sketch-cluster.ts";
import { consumer } from "../../../test/support/sketch-health.ts";
import { remembered } from "../../../test/support/sketch-situation.ts";
import { isRelightError } from "../../errors.ts";
import { defaultThresholds, noWords, type PlanRequest } from "../plan/plan-request.ts";
import type { ObservedStream, Probe } from "../state/cluster-state.ts";
import { emptyLedger } from "../state/ledger.ts";
import type { ObservedConsumer } from "../state/observed-stream.ts";
import { selectStreamsToVerify } from "../verify/verify-cluster.ts";
import type { ChangePlan, StreamChange } from "./group-facts.ts";
import { planChange } from "./plan-change.ts";

interface Situation {
  readonly servers?: readonly string[];
  readonly peers?: readonly PeerSketch[];
  readonly version?: string;
  readonly stream?: Partial<ObservedStream>;
  readonly probe?: Partial<Probe>;
}

const four = ["n1", "n2", "n3", "n4"];

function requestOf({
  servers = four,
  peers = ["+n1", "+n2", "+n3"],
  version = "2.15.1",
  stream,
  probe,
}: Situation): PlanRequest {
  const sketch = sketchStream("S", { peers, leader: "n1" }, stream);
  const plain = sketchProbe(servers, [sketch], probe);
  const versioned: Probe = {
    ...plain,
    servers: plain.servers.map((server) => (server.answers === true ? { ...server, version } : server)),
  };
  return {
    clusterState: sketchClusterState(versioned),
    ledger: emptyLedger,
    backups: [],
    words: noWords,
    thresholds: defaultThresholds,
    now: "2026-01-01T00:00:00Z",
  };
}
/** A change of the stream S. */
type Change = StreamChange extends infer Each ? (Each extends StreamChange ? Omit<Each, "stream"> : never) : never;

const plan = (change: Change, situation: Situation = {}): ChangePlan =>
  planChange(requestOf(situation), { stream: "S", ...change } as StreamChange);
const codes = ({ blockers }: ChangePlan): readonly string[] => blockers.map(({ code }) => code);

const remove = { verb: "peer-remove", server: "n3" } as const;
const move = { verb: "move", server: "n3" } as const;
const stepDown = { verb: "step-down", preferred: null } as const;
const blind = { unseen: "no-system-credential" } as const;
const withoutSystem: Situation = {
  probe: { sight: { system: blind, allServersAnswered: blind, account: "APP", others: [] }, servers: [], meta: blind },
};

it("planChange: refuses a move that can reset a durable consumer", () => {
  const refusals = (version: string, changes: Partial<ObservedConsumer>, peers: readonly PeerSketch[] = ["+n1"]) =>
    codes(plan({ ...move, server: "n1" }, { version, peers, stream: { consumers: [{ ...consumer, ...changes }] } }));
  assert.deepEqual(refusals("2.10.27", { setsReplicas: true }), ["consumer-position"]);
  assert.deepEqual(refusals("2.10.27", { setsReplicas: true }, ["+n1", "+n2", "+n3"]), ["consumer-position"]);
  assert.deepEqual(refusals("2.10.27", { setsReplicas: true, durable: false }), []);
  assert.deepEqual(refusals("2.10.27", {}), []);
  assert.deepEqual(refusals("2.11.11", { setsReplicas: true }), []);
});

describe("planChange: peer-remove", () => {
  it("replaces a replica if the others are whole and a server can take it", () => {
    const made = plan(remove);
    assert.deepEqual(codes(made), []);
    assert.equal(made.step.why, "the replica of APP/S on n3 will be replaced (possible destinations: n4)");
    assert.deepEqual(
      plan({ verb: "peer-remove", server: made.step.target.peer ?? "" }).step.target.server,
      "n3",
      "by its peer id too",
    );
  });

  it("refuses if a durable consumer could lose its position", () => {
    const refusals = (version: string, changes: Partial<ObservedConsumer>) =>
      codes(plan(remove, { version, stream: { consumers: [{ ...consumer, ...changes }] } }));
    assert.deepEqual(refusals("2.15.1", { leader: "n3" }), ["consumer-position"]);
    assert.deepEqual(refusals("2.15.1", { leader: "n3", durable: false }), []);
    assert.deepEqual(refusals("2.15.1", { leader: "n1" }), []);
    assert.deepEqual(refusals("2.14.6", { leader: "n1" }), ["consumer-position"]);
  });

  it("refuses to remove the only replica of a stream, and says how to move it", () => {
    const { blockers } = plan({ verb: "peer-remove", server: "n1" }, { peers: ["+n1"] });
    assert.deepEqual(
      blockers.map(({ code }) => code),
      ["last-copy"],
    );
    assert.match(blockers[0]?.hint ?? "", /relight stream cluster move S --from n1$/);
  });

  it("refuses if no server can take the replica, which up to 2.14 the server would still drop", () => {
    for (const [version, drops] of [
      ["2.10.27", true],
      ["2.14.6", true],
      ["2.15.1", false],
    ] as const) {
      const { blockers } = plan(remove, { servers: ["n1", "n2", "n3"], version });
      assert.deepEqual(
        blockers.map(({ code }) => code),
        ["no-candidate"],
        version,
      );
      assert.equal(/still remove the peer/.test(blockers[0]?.text ?? ""), drops, version);
    }
  });

  it("refuses if too few others are alive and current", () => {
    assert.deepEqual(codes(plan(remove, { peers: ["+n1", "~n2", "+n3"] })), ["below-quorum"]);
    assert.deepEqual(codes(plan(remove, { servers: ["n1", "!n2", "n3", "n4"], peers: ["+n1", "-n2", "+n3"] })), [
      "below-quorum",
    ]);
    assert.deepEqual(codes(plan({ verb: "peer-remove", server: "n2" }, { peers: ["+n1", "+n2"] })), ["below-quorum"]);
    // The dead one itself is no loss.
    assert.deepEqual(codes(plan(remove, { servers: ["n1", "n2", "!n3", "n4"], peers: ["+n1", "+n2", "-n3"] })), []);
  });

  it("refuses while the stream moves, has no leader or differing replicas, and without the system account", () => {
    const desired = { peers: ["n4"], type: "catchup", description: "waiting for peer to catch up" };
    assert.deepEqual(codes(plan(remove, { stream: { desired } })), ["moving"]);
    assert.ok(codes(plan(remove, { stream: { leader: null, claimants: [] } })).includes("no-leader"));
    const state = { messages: 10, bytes: 100, firstSeq: 1, lastSeq: 10, deleted: 0 };
    const replicas = ["n1", "n2", "n3"].map((server) => ({
      server,
      state: server === "n2" ? { ...state, messages: 9 } : state,
      lost: 0,
      leader: "n1",
    }));
    assert.deepEqual(codes(plan(remove, { stream: { replicas } })), ["diverged"]);
    assert.deepEqual(
      codes(plan(remove, withoutSystem)).filter((code) => code !== "below-quorum"),
      ["no-sight"],
    );
  });

  it("replaces the only replica that lacks messages, but not one that has more than the others", () => {
    const state = { messages: 10, bytes: 100, firstSeq: 1, lastSeq: 10, deleted: 0 };
    const told = (states: Readonly<Record<string, Partial<typeof state>>>): Situation => ({
      stream: {
        replicas: ["n1", "n2", "n3"].map((server) => ({
          server,
          state: { ...state, ...states[server] },
          lost: 0,
          leader: "n1",
        })),
      },
    });
    const less = { messages: 9, bytes: 90, deleted: 1 };
    assert.deepEqual(codes(plan(remove, told({ n3: less }))), []);
    for (const others of [{ n3: { messages: 11 } }, { n3: { lastSeq: 12 } }, { n2: less, n3: less }, { n1: less }]) {
      assert.deepEqual(codes(plan(remove, told(others))), ["diverged"], JSON.stringify(others));
    }
  });

  it("names the server's consumers that have no other replica", () => {
    const consumer = {
      name: "one",
      durable: true,
      replicas: 1,
      storage: "file",
      ackPolicy: "explicit",
      leader: "n3",
      delivered: 9,
      ackFloor: 7,
      ackPending: 2,
    } as const;
    const { step } = plan(remove, { stream: { consumers: [{ ...consumer, peers: [] }] }, version: "2.14.6" });
    assert.ok(step.evidence.includes("consumer one exists only on n3 (ack floor: 7)"), step.evidence.join("\n"));
    assert.match(step.risk, /may be reset/);
  });

  it("refuses unknown streams and servers", () => {
    assert.throws(
      () => plan({ verb: "peer-remove", server: "n4" }),
      (error) => isRelightError(error, "USAGE") && /replica: n1, n2 and n3/.test(error.hint),
    );
    assert.throws(
      () => planChange(requestOf({}), { ...remove, stream: "NOPE" }),
      (error) => isRelightError(error, "STREAM_NOT_FOUND"),
    );
  });
});

describe("planChange: step-down", () => {
  it("needs another replica with everything, but no system account", () => {
    assert.deepEqual(codes(plan(stepDown)), []);
    assert.deepEqual(codes(plan(stepDown, withoutSystem)), []);
    assert.deepEqual(codes(plan(stepDown, { peers: ["+n1"] })), ["last-copy"]);
    assert.deepEqual(codes(plan(stepDown, { peers: ["+n1", "~n2", "-n3"] })), ["nobody-current"]);
  });

  it("lets you choose the leader from 2.11 on, among replicas with everything", () => {
    const prefer = (preferred: string, situation: Situation = {}): ChangePlan =>
      plan({ verb: "step-down", preferred } as never, situation);
    assert.equal(prefer("n2").step.arguments.preferred, "n2");
    assert.deepEqual(codes(prefer("n2")), []);
    assert.deepEqual(codes(prefer("n2", { version: "2.10.26" })), ["version"]);
    const seenByNone = (version?: string): ChangePlan =>
      planChange(requestOf(withoutSystem), { verb: "step-down", stream: "S", preferred: "n2" }, version);
    assert.deepEqual(codes(seenByNone("2.15.1")), []);
    assert.deepEqual(codes(seenByNone("2.10.26")), ["version"]);
    assert.deepEqual(codes(seenByNone()), ["version"]);
    assert.deepEqual(codes(prefer("n1")), ["leads-already"]);
    assert.deepEqual(codes(prefer("n2", { peers: ["+n1", "~n2", "+n3"] })), ["nobody-current"]);
  });
});

describe("planChange: move", () => {
  it("moves a replica off a living server, whether there are others or not", () => {
    assert.deepEqual(codes(plan(move)), []);
    assert.equal(
      plan({ verb: "move", server: "n1" }, { peers: ["+n1"], servers: ["n1", "n2"] }).step.why,
      "APP/S and its data will be moved off n1 (possible destinations: n2)",
    );
  });

  it("refuses if the server is silent, or no other can take the replica", () => {
    assert.deepEqual(codes(plan(move, { servers: ["n1", "n2", "!n3", "n4"], peers: ["+n1", "+n2", "-n3"] })), [
      "silent",
    ]);
    assert.deepEqual(codes(plan(move, { servers: ["n1", "n2", "n3"] })), ["no-candidate"]);
  });
});

describe("planChange: replicas that differ", () => {
  const state = { messages: 10, bytes: 100, firstSeq: 1, lastSeq: 10, deleted: 0 };
  type Told = Partial<typeof state> & { readonly lost?: number };
  const told = (replicas: Readonly<Record<string, Told>>): Situation => ({
    stream: {
      replicas: Object.entries(replicas).map(([server, { lost = 0, ...own }]) => ({
        server,
        state: { ...state, ...own },
        lost,
        leader: "n1",
      })),
    },
  });
  const less = { messages: 9 };

  it("may lose the only one that has less than the leader, by any counter", () => {
    for (const n3 of [less, { firstSeq: 2 }, { bytes: 99 }, { lost: 1 }, { lastSeq: 9, lost: 1 }])
      assert.deepEqual(codes(plan(remove, told({ n1: {}, n2: {}, n3 }))), [], JSON.stringify(n3));
  });

  it("lose none if a second one differs by any counter", () => {
    for (const n2 of [less, { firstSeq: 2 }, { lastSeq: 9 }, { bytes: 99 }, { lost: 1 }]) {
      const situation = told({ n1: {}, n2, n3: { messages: 8 } });
      for (const server of ["n2", "n3"])
        assert.deepEqual(codes(plan({ ...remove, server }, situation)), ["diverged"], JSON.stringify(n2));
    }
  });

  it("lose none if the leader has lost messages, or has not reported its own replica", () => {
    for (const replicas of [
      { n1: { lost: 1 }, n2: {}, n3: less },
      { n1: { lost: 1 }, n2: {}, n3: {} },
      { n2: {}, n3: { lost: 1 } },
    ])
      assert.deepEqual(codes(plan(remove, told(replicas))), ["diverged"], JSON.stringify(replicas));
  });

  it("do not lose their leader, even if only that has lost messages", () => {
    assert.deepEqual(codes(plan({ ...remove, server: "n1" }, told({ n1: { lost: 1 }, n2: {}, n3: {} }))), ["diverged"]);
  });

  it("are not moved, but may change their leader", () => {
    for (const n2 of [{}, less]) {
      const situation = told({ n1: {}, n2, n3: less });
      assert.deepEqual([codes(plan(move, situation)), codes(plan(stepDown, situation))], [["diverged"], []]);
    }
  });
});

describe("planChange: any change", () => {
  it("is refused while two servers claim to lead", () => {
    for (const change of [remove, move, stepDown])
      assert.deepEqual(codes(plan(change, { stream: { claimants: ["n1", "n2"] } })), ["two-leaders"]);
  });

  it("needs a meta leader, unless it is a step-down", () => {
    const { meta } = sketchProbe(four, []);
    const probe = { meta: { ...meta, leader: null, whyNoLeader: "an election", claims: [] } } as Partial<Probe>;
    const isRefused = (change: Change, stream = {}): boolean =>
      codes(plan(change, { probe, stream })).includes("meta-leader");
    assert.deepEqual([isRefused(remove), isRefused(move), isRefused(stepDown)], [true, true, false]);
    assert.equal(isRefused(remove, { claimants: ["n1", "n2"] }), false, "a partition explains it");
  });

  it("is refused for a stream with more peers than replicas, and for a move without the system account", () => {
    const { config } = sketchStream("S", { replicas: 2 });
    assert.deepEqual(codes(plan(move, { stream: { config } })), ["moving"]);
    assert.deepEqual(codes(plan(move, withoutSystem)), ["no-sight"]);
  });

  it("has no other reason against the removal of the only replica, even without a spare server", () => {
    assert.deepEqual(codes(plan(remove, { servers: ["n3"], peers: ["+n3"], stream: { leader: "n3" } })), ["last-copy"]);
  });

  it("is refused for a stream whose place nobody knows", () => {
    const stream = { leader: null, claimants: [], peers: [] };
    assert.deepEqual(codes(plan(stepDown, { stream })), ["no-leader", "last-copy"]);
  });

  it("says what to send, and what to check before and after", () => {
    const summary = (change: Change) => {
      const { id, target, precondition, verify, arguments: given } = plan(change).step;
      return [
        id,
        target.account,
        target.stream,
        target.server,
        given.lastSeq,
        verify.done,
        ...precondition.map(({ code }) => code),
      ];
    };
    assert.deepEqual(summary(remove), [
      ...["peer-remove:APP/S n3", "APP", "S", "n3", 10, "replicas-current"],
      ...["one-meta-leader", "streams-at-quorum", "candidates", "no-change-in-flight"],
    ]);
    assert.deepEqual(summary(move), [
      ...["move:APP/S off n3", "APP", "S", "n3", 10, "replicas-current"],
      ...["one-meta-leader", "server-answers", "no-change-in-flight", "candidates"],
    ]);
    assert.deepEqual(summary(stepDown), ["step-down:APP/S", "APP", "S", null, null, "leader-stable"]);
    for (const change of [remove, move, stepDown]) {
      const { step } = plan(change, { stream: { state: { unseen: "not-told" } } });
      assert.deepEqual([step.arguments.lastSeq, step.evidence.length], [null, 1]);
    }
  });

  it("goes by the versions that the servers report, and not by that of the connected one", () => {
    const request = requestOf({ version: "2.10.27" });
    assert.deepEqual(codes(planChange(request, { ...stepDown, stream: "S", preferred: "n2" }, "2.15.1")), ["version"]);
  });

  it("is for the stream of the credential's account, or else for one that was asked", () => {
    const accountOf = (own: Probe["sight"]["account"], answers: Record<string, "answered" | "not-asked">) => {
      const accounts = Object.entries(answers).map(([account, kind]) => ({
        name: account,
        inventory: "complete" as const,
        streams: [sketchStream("S", { peers: ["+n1", "+n2"], leader: "n1" }, { account, answer: { kind } })],
      }));
      const sight = { ...sketchProbe(four, []).sight, account: own };
      return plan(stepDown, { probe: { accounts, sight } }).step.target.account;
    };
    assert.equal(accountOf("B", { A: "answered", B: "answered" }), "B");
    assert.equal(accountOf({ unseen: "forbidden" }, { A: "not-asked", B: "answered" }), "B");
    assert.throws(
      () => accountOf("B", { A: "not-asked" }),
      (error) => isRelightError(error, "STREAM_NOT_FOUND"),
    );
  });

  it("is not for a stream that only the ledger knows", () => {
    const ledger = { ...emptyLedger, streams: [remembered("S", ["n1"])] };
    assert.throws(
      () => planChange({ ...requestOf({ probe: { accounts: [] } }), ledger }, { ...stepDown, stream: "S" }),
      (error) => isRelightError(error, "STREAM_NOT_FOUND"),
    );
  });
});

describe("planChange: what the operator is told", () => {
  const withDead = { servers: ["n1", "n2", "!n3"], peers: ["+n1", "+n2", "-n3"] } as const;

  it("warns from 2.12 on that a silent server outside the group would be chosen", () => {
    const warns = (version: string, servers: readonly string[]): boolean =>
      plan(remove, { ...withDead, servers, version }).blockers.some(({ text }) => /would choose/.test(text));
    const more = [...withDead.servers, "!n4"];
    assert.deepEqual([warns("2.12.3", more), warns("2.11.9", more)], [true, false]);
    assert.equal(warns("2.12.3", withDead.servers), false);
  });

  it("warns of an election only if the leader is removed", () => {
    const warns = (server: string): boolean => /no leader/.test(plan({ ...remove, server }).step.risk);
    assert.deepEqual([warns("n1"), warns("n3")], [true, false]);
  });

  it("offers to replace a silent replica only if there are others", () => {
    const hintOf = (situation: Situation): string =>
      plan(move, situation).blockers.find(({ code }) => code === "silent")?.hint ?? assert.fail("not refused");
    assert.match(hintOf(withDead), /relight stream cluster peer-remove S n3$/);
    assert.doesNotMatch(hintOf({ ...withDead, peers: ["-n3"] }), /peer-remove/);
  });

  it("offers to undo a step-down by a command only if that can name the leader", () => {
    const canUndo = (situation: Situation): boolean => /--preferred/.test(plan(stepDown, situation).step.undo ?? "");
    const situations = [{}, { version: "2.10.27" }, { stream: { leader: null, claimants: [] } }];
    assert.deepEqual(situations.map(canUndo), [true, false, false]);
  });
});

it("a change and a verification take the name of a bucket for its stream", () => {
  const probe = sketchProbe(four, [sketchStream("KV_conf", { peers: ["+n1", "+n2", "+n3"], leader: "n1" })]);
  const request = { ...requestOf({}), clusterState: sketchClusterState(probe) };
  const { step } = planChange(request, { verb: "step-down", stream: "conf", preferred: null });
  assert.deepEqual([step.target.stream, selectStreamsToVerify(probe, ["conf"])[0]?.name], ["KV_conf", "KV_conf"]);
});
