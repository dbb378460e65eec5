import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { consumer } from "../../../test/support/sketch-health.ts";
import {
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import { isKnown } from "./known.ts";
import { mergeLedger } from "./merge-ledger.ts";
import { type Regression, regressions } from "./regressions.ts";

const three = ["n1", "n2", "n3"];
const found = (situation: Situation): readonly Regression[] => {
  const { ledger, clusterState } = sketchRequest(situation);
  return regressions(ledger, clusterState);
};
const kinds = (situation: Situation): string[] => found(situation).map(({ kind, certain }) => `${kind} ${certain}`);
const memory = [remembered("ONE", ["n3"])];

describe("signs that something was lost", () => {
  it("RG-01: an R1 stream that was re-created empty, with its old creation time", () => {
    const streams = [replicated("ONE", ["+n1"], "n1", { lastSeq: 0 })];
    assert.deepEqual(kinds({ servers: three, memory, streams }), ["emptied true"]);
    assert.match(found({ servers: three, memory, streams })[0]?.text ?? "", /^APP\/ONE lost sequences 1 to 500, /);
  });

  it("the end of a restore's temporary stream is none", () => {
    const names = ["LOG_relight_Pksx5Zq1NiM0PRgMgZEaGY", "LOG_relight_appended", "LOG"];
    const signs = found({ servers: three, memory: names.map((name) => remembered(name, ["n3"])), streams: [] });
    assert.deepEqual(
      signs.map(({ stream }) => stream),
      ["LOG"],
    );
  });

  it("RG-02: a last sequence that went back, another creation time, and a stream that does not exist any more", () => {
    const cases = [
      [replicated("ONE", ["+n1"], "n1", { lastSeq: 499 }), "went-back true"],
      [replicated("ONE", ["+n1"], "n1", { created: "2026-01-01T11:00:00Z" }), "created-anew true"],
      [undefined, "vanished true"],
    ] as const;
    for (const [stream, kind] of cases) {
      assert.deepEqual(kinds({ servers: three, memory, streams: stream ? [stream] : [] }), [kind]);
    }
  });

  it("RG-02: says whether a stream that was created again has everything, as after a restore by hand", () => {
    const anew = (lastSeq: number): string => {
      const stream = replicated("ONE", ["+n1"], "n1", { created: "2026-01-01T11:00:00Z", lastSeq });
      return found({ servers: three, memory, streams: [stream] })[0]?.text ?? "";
    };
    assert.match(
      anew(500),
      /was recreated at .*\. Its message count has not dropped, which suggests a manual restore$/,
    );
    assert.match(anew(499), /was recreated at [^;]*$/);
  });

  it("RG-03: nothing is certain without a leader, from one probe, or while a replica holds more", () => {
    const empty = replicated("ONE", ["+n1"], "n1", { lastSeq: 0 });
    assert.deepEqual(kinds({ servers: three, memory, streams: [unanswered("ONE")] }), []);
    assert.deepEqual(kinds({ servers: three, memory, streams: [empty], earlier: () => null }), ["emptied false"]);
    const state = { messages: 500, bytes: 1, firstSeq: 1, lastSeq: 500, deleted: 0 };
    const fuller = { ...empty, replicas: [{ server: "n2", state, lost: 0, leader: "n1" }] };
    assert.deepEqual(kinds({ servers: three, memory, streams: [fuller] }), ["emptied false"]);
    const passing = kinds({
      servers: three,
      memory,
      streams: [empty],
      earlier: (probe) => ({
        ...probe,
        accounts: probe.accounts.map((account) => ({ ...account, streams: [replicated("ONE", ["+n1"], "n1")] })),
      }),
    });
    assert.deepEqual(passing, ["emptied false"]);
  });

  it("RG-03: a new stream is certain while publishers write, unless a replica outside its group holds more", () => {
    const anew = replicated("ONE", ["+n1", "+n2"], "n1", { created: "2026-01-01T11:00:00Z", lastSeq: 7 });
    const state = { messages: 8, bytes: 1, firstSeq: 1, lastSeq: 8, deleted: 0 };
    const withFollowerOf = (leader: string | null): string[] =>
      kinds({ servers: three, memory, streams: [{ ...anew, replicas: [{ server: "n2", state, lost: 0, leader }] }] });
    assert.deepEqual([withFollowerOf("n1"), withFollowerOf(null)], [["created-anew true"], ["created-anew false"]]);
  });

  it("RG-03: a new stream is certain also if it has grown between the probes, and the ledger has both", () => {
    const at = (lastSeq: number) => [replicated("ONE", ["+n1"], "n1", { created: "2026-01-01T11:00:00Z", lastSeq })];
    const { clusterState, ledger } = sketchRequest({
      servers: three,
      memory,
      streams: at(20),
      earlier: (probe) => ({ ...probe, accounts: probe.accounts.map((account) => ({ ...account, streams: at(7) })) }),
    });
    const found = regressions(mergeLedger(ledger, clusterState), clusterState);
    assert.deepEqual(
      found.map(({ kind, certain }) => [kind, certain]),
      [["created-anew", true]],
    );
  });

  it("RG-04: a stream counts as gone only if the inventory is complete", () => {
    const blind: Situation["later"] = (probe) => ({
      ...probe,
      accounts: probe.accounts.map((account) => ({ ...account, inventory: { unseen: "no-answer" } as const })),
    });
    assert.deepEqual(kinds({ servers: three, memory, later: blind }), []);
  });

  it("RG-05: a consumer whose acknowledgements went back", () => {
    const consumers = [{ name: "work", durable: true, replicas: 1, servers: ["n1"], delivered: 90, ackFloor: 80 }];
    const stream = replicated("ONE", ["+n1"], "n1");
    const seen = { ...consumer, name: "work", delivered: 10, ackFloor: 0 };
    const signs = found({
      servers: three,
      memory: [remembered("ONE", ["n1"], { consumers })],
      streams: [{ ...stream, consumers: [seen] }],
    });
    assert.deepEqual(
      signs.map(({ kind, consumer, certain }) => [kind, consumer, certain]),
      [["consumer-reset", "work", true]],
    );
  });

  it("RG-05: but not if an undo has made its stream again, also after the next probe", () => {
    const consumers = [{ name: "work", durable: true, replicas: 1, servers: ["n1"], delivered: 90, ackFloor: 80 }];
    const seen = { ...consumer, name: "work", delivered: 10, ackFloor: 0 };
    const { ledger, clusterState } = sketchRequest({
      servers: three,
      memory: [remembered("ONE", ["n1"], { consumers, raftGroup: "old", created: "2026-01-01T00:00:00.001Z" })],
      streams: [
        {
          ...replicated("ONE", ["+n1"], "n1"),
          raftGroup: "new",
          created: "2026-01-01T00:00:00.002Z",
          consumers: [seen],
        },
      ],
    });
    assert.deepEqual(
      [ledger, mergeLedger(ledger, clusterState)].flatMap((one) => regressions(one, clusterState)),
      [],
    );
  });

  it("RG-06: a purge is no loss: sequences go on", () => {
    const state = { messages: 0, bytes: 0, firstSeq: 501, lastSeq: 500, deleted: 0 };
    const stream = { ...replicated("ONE", ["+n1"], "n1"), state };
    assert.ok(isKnown(stream.state));
    assert.deepEqual(kinds({ servers: three, memory, streams: [stream] }), []);
  });
});
