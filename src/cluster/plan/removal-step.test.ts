import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOf, stepOf } from "../../../test/support/check-plan.ts";
import {
  before,
  mirrorOf,
  n3Gone,
  remembered,
  replicated,
  type Situation,
  shortOfN3,
  sketchRequest,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import type { ObservedStream } from "../state/cluster-state.ts";

describe("the step that removes a server", () => {
  it("CP-26: removes nothing while an account's streams are not all known, unless the operator released the account", () => {
    const blind: Situation["later"] = (probe) => ({
      ...probe,
      accounts: probe.accounts.map((account) => ({
        ...account,
        inventory: { unseen: "no-account-credential" } as const,
      })),
    });
    const situation = { servers: withSpare, ...n3Gone, streams: [shortOfN3()], later: blind };
    assert.deepEqual(
      stepOf(situation, "peer-remove:n3").blockers.map(({ code }) => code),
      ["inventory-unseen"],
    );
    const released = stepOf({ ...situation, words: { gone: ["n3"], released: ["APP/*"] } }, "peer-remove:n3");
    assert.deepEqual([released.state, released.safe], ["ready", false]);
  });

  it("CP-02: says when a silent server will count as gone, and which streams wait for it", () => {
    const situation = { servers: withSpare, silentMs: 200_000, streams: [shortOfN3()] };
    const wait = stepOf(situation, "wait:server:n3");
    assert.equal(wait.until, before(200_000 - 600_000));
    assert.match(wait.evidence.join(), /APP\/ORDERS: 2 of 3/);
  });

  it("removes by peer id, and gives its risk and evidence", () => {
    const situation = { servers: withSpare, ...n3Gone, streams: [shortOfN3()] };
    const removal = stepOf(situation, "peer-remove:n3");
    assert.deepEqual([removal.target.server, removal.target.peer], ["n3", "BXScrY9i"]);
    assert.match(removal.risk, /deleted/);
    assert.equal(removal.undo, null);
    assert.deepEqual(removal.evidence, ["APP/ORDERS: 2 of 3 peers online (quorum: 2)"]);
  });

  it("CP-21: says what a server must be like if none fits the placement", () => {
    const stream = replicated("TAGGED", ["+n1", "+n2", "xn3"], "n1");
    assert.ok("replicas" in stream.config);
    const tagged = { ...stream, config: { ...stream.config, placement: { tags: ["ssd"] } } };
    const plan = planOf({ servers: withSpare, ...n3Gone, streams: [tagged] });
    const add = plan.steps.find(({ kind }) => kind === "add-node");
    assert.equal(add?.id, "add-node:in cluster C, with the tags ssd");
    assert.deepEqual(add?.evidence, ["n4: missing tag ssd"]);
    assert.equal(plan.complete, false);
  });

  it("CP-21: counts a unique tag, room and the cluster when it looks for a candidate", () => {
    const cases = [{ n4: { cluster: "OTHER" } }, { n4: { tags: ["!jetstream"] } }];
    for (const server of cases) {
      const plan = planOf({ servers: withSpare, ...n3Gone, streams: [shortOfN3()], server });
      assert.equal(plan.steps[0]?.kind, "add-node", JSON.stringify(server));
    }
    const zone = (az: string, base = sketchRequest({ servers: ["n1"] }).clusterState.later.servers[0]): object => ({
      tags: [`az:${az}`],
      jetstream: base && "enabled" in base.jetstream ? { ...base.jetstream, uniqueTag: "az:" } : {},
    });
    const zones = (last: string): Situation => ({
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3()],
      server: { n1: zone("a"), n2: zone("b"), n4: zone(last) },
    });
    assert.equal(planOf(zones("b")).steps[0]?.kind, "add-node");
    assert.match(planOf(zones("b")).steps[0]?.why ?? "", /in cluster C with a unique "az:" tag not used by n1 or n2/);
    assert.equal(planOf(zones("c")).steps[0]?.kind, "peer-remove");
  });

  it("CP-22: never fills up a server without room for a stream, even if the operator accepts fewer replicas", () => {
    const holding = (name: string, bytes: number): ObservedStream => {
      const stream = replicated(name, ["+n1", "+n2", "xn3"], "n1");
      return { ...stream, state: { messages: 500, bytes, firstSeq: 1, lastSeq: 500, deleted: 0 } };
    };
    const [any] = sketchRequest({ servers: ["n4"] }).clusterState.later.servers;
    const jetstream = any && "enabled" in any.jetstream ? { ...any.jetstream, freeStorage: 1_000_000 } : {};
    const situation = (streams: readonly ObservedStream[], withoutSpare = false): Situation => ({
      servers: withSpare,
      offline: ["n3"],
      words: { gone: ["n3"], withoutSpare },
      streams,
      server: { n4: { jetstream } as object },
    });
    assert.equal(planOf(situation([holding("A", 900_000)])).steps[0]?.id, "peer-remove:n3");
    for (const streams of [[holding("BIG", 1_100_000)], [holding("A", 900_000), holding("B", 200_000)]]) {
      for (const accepted of [false, true]) {
        const [add, removal] = planOf(situation(streams, accepted)).steps;
        assert.deepEqual([add?.id, removal?.id, removal?.state], ["add-node:in cluster C", "peer-remove:n3", "later"]);
        assert.deepEqual(
          add?.blockers.map(({ code }) => code),
          ["no-room"],
        );
        assert.match(add?.why ?? "", /Required disk space: (?:1\.05 MiB|195 KiB)/);
        assert.match(
          add?.evidence.join() ?? "",
          /n4: 1,000,000 bytes free, but the stream requires (?:1,100,000|200,000)/,
        );
      }
    }
    const two = { ...situation([holding("BIG", 1_100_000)]), servers: [...withSpare, "n5"] };
    const choice = stepOf(two, "peer-remove:n3");
    assert.equal(`${choice.state} ${choice.safe}`, "ready false");
    assert.match(
      choice.evidence.join(),
      /the meta leader may place the replica on n4, which has insufficient disk space/,
    );
  });

  it("CP-22: plans nothing for streams with fewer replicas, as accepted, but does not call them whole", () => {
    const short = replicated("FIVE", ["+n1", "+n2", "+n3"], "n1", { wanted: 5 });
    const plan = planOf({ servers: ["n1", "n2", "n3"], streams: [short], words: { withoutSpare: true } });
    assert.deepEqual(plan.steps, []);
    assert.equal(plan.summary, "Nothing to do, but APP/FIVE has fewer replicas than configured.");
  });

  it("names consumers that are only on this server, with their position", () => {
    const consumer = { name: "audit", durable: true, replicas: 1, servers: ["n3"], delivered: 90, ackFloor: 80 };
    const situation = {
      version: "2.14.6",
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3()],
      memory: [remembered("ORDERS", ["n1", "n2", "n3"], { consumers: [consumer] })],
    };
    const removal = stepOf(situation, "peer-remove:n3");
    assert.match(removal.evidence.join("\n"), /consumer APP\/ORDERS > audit is stored only on n3 \(ack floor: 80\)/);
    assert.match(removal.risk, /may be reset/);
  });

  it("CP-23: names mirrors of a lost stream as its best backup", () => {
    const mirror = mirrorOf("ONE", replicated("COPY", ["+n1"], "n1"));
    const situation = {
      servers: withSpare,
      ...n3Gone,
      streams: [mirror, unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
    };
    const [blocker] = stepOf(situation, "peer-remove:n3").blockers;
    assert.equal(blocker?.code, "r1-uncovered");
    assert.match(blocker?.hint ?? "", /Also back up APP\/COPY/);
  });
});
