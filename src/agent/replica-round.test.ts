import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { VerifiedPart } from "../cluster/verify/verify-part.ts";
import type { RaisedAlarm } from "../maintenance/overview/alarm.ts";
import type { ReplicaCheck } from "../maintenance/overview/replicas-report.ts";
import { continueReplicaChecks, doubtedStreams, inTurn, type RoundSteps, readDamageAgain } from "./replica-round.ts";

const mebibyte = 2 ** 20;

/** Streams whose messages have 1 MiB each, and an agent that keeps nothing but its report from run to run. */
class Site {
  checks: readonly ReplicaCheck[] = [];
  /** What the next readings of a stream find, instead of equal replicas. */
  readonly findings = new Map<string, (VerifiedPart | undefined)[]>();
  readonly lengths: Record<string, number>;
  #time = 0;

  constructor(lengths: Record<string, number>) {
    this.lengths = lengths;
  }

  check(name: string): ReplicaCheck {
    return this.checks.find(({ stream }) => stream === name) ?? assert.fail(name);
  }

  /** Returns what was read. */
  async run(mebibytes: number): Promise<readonly string[]> {
    const read: string[] = [];
    const steps: RoundSteps = {
      read: async ({ stream }, [from, through] = [1, this.lengths[stream] ?? 0], maxBytes) => {
        const found = this.findings.get(stream)?.shift();
        if (found?.kind === "unread") return [found, 0];
        const last = Math.min(through, from + Math.ceil(maxBytes / mebibyte) - 1);
        read.push(`${stream} ${from}-${last}`);
        const left = last < through ? ([last + 1, through] as const) : undefined;
        return [{ kind: "whole", ...found, left }, (last - from + 1) * mebibyte];
      },
      pause: async () => {},
      note: async (check) => {
        this.checks = this.checks.map((one) => (one.stream === check.stream ? check : one));
      },
      now: () => new Date(++this.#time * 1_000).toISOString(),
      typed: () => [],
    };
    const streams = Object.keys(this.lengths).map((stream) => ({ account: "APP", stream }));
    this.checks = inTurn(JSON.parse(JSON.stringify(this.checks)), streams, () => true);
    await readDamageAgain(this.checks, steps);
    await continueReplicaChecks(this.checks, mebibytes * mebibyte, steps);
    return read;
  }
}

const damaged = (server = "n2"): VerifiedPart => ({
  kind: "damaged",
  servers: [server],
  range: [3, 3],
  left: undefined,
});
const down: VerifiedPart = { kind: "unread", reason: "down or behind on n2" };

describe("the agent's reading of replicas", () => {
  it("CV-13: continues within a stream, and then with the others, also while the first one grows", async () => {
    const site = new Site({ BIG: 25, SMALL: 2 });
    assert.deepEqual(await site.run(10), ["BIG 1-10"]);
    site.lengths.BIG = 1_000;
    assert.deepEqual(await site.run(10), ["BIG 11-20"]);
    assert.equal(site.check("BIG").verifiedAt, undefined);
    assert.deepEqual(await site.run(10), ["BIG 21-25", "SMALL 1-2"]);
    assert.ok(site.check("BIG").verifiedAt);
    assert.deepEqual(await site.run(200), ["BIG 1-128", "BIG 129-200"]);
  });

  it("passes over a stream that cannot be read, and keeps its position", async () => {
    const site = new Site({ A: 8, B: 2 });
    await site.run(5);
    site.findings.set("A", [down]);
    assert.deepEqual(await site.run(5), ["B 1-2"]);
    assert.deepEqual([site.check("A").notChecked, site.check("A").damage], [down.reason, undefined]);
    assert.deepEqual(await site.run(3), ["A 6-8"]);
    assert.equal(site.check("A").notChecked, undefined);
  });

  it("CV-14: raises damage only if a second reading shows it on the same server", async () => {
    for (const second of [undefined, down, damaged("n3"), damaged()]) {
      const site = new Site({ A: 5 });
      site.findings.set("A", [damaged(), second]);
      await site.run(10);
      const isSame = second?.kind === "damaged" && second.servers[0] === "n2";
      assert.deepEqual(site.check("A").damage?.servers, isSame ? ["n2"] : undefined);
      assert.equal(site.check("A").verifiedAt !== undefined, second === undefined);
    }
  });

  it("CV-14: ends damage only when all replicas were read, and then reads the stream from its start", async () => {
    const site = new Site({ A: 5 });
    site.findings.set("A", [damaged(), damaged(), damaged(), down]);
    await site.run(10);
    const { damage } = site.check("A");
    assert.deepEqual(await site.run(10), ["A 3-3"]);
    await site.run(10);
    assert.deepEqual(site.check("A").damage, damage);
    assert.deepEqual(await site.run(10), ["A 3-3", "A 1-5"]);
    assert.equal(site.check("A").damage, undefined);
  });

  it("takes a stream first whose backup has missed messages since the last run", () => {
    const [before, ranAt, after] = ["10", "11", "12"].map((hour) => `2026-12-18T${hour}:00:00.000Z`);
    const loss = (stream: string, since = "") =>
      ({ id: `messages-lost APP/${stream}`, code: "messages-lost", account: "APP", stream, since }) as RaisedAlarm;
    const streams = [
      { account: "APP", stream: "A" },
      { account: "APP", stream: "B", triedAt: ranAt },
    ];
    const doubted = doubtedStreams({ ranAt, streams }, [loss("A", before), loss("B", after)]);
    assert.deepEqual([...doubted], ["APP/B"]);
    assert.deepEqual(
      inTurn(streams, streams, () => true, doubted),
      streams.toReversed(),
    );
  });

  it("forgets a stream only if its account has listed its streams", () => {
    const known = ["APP", "SHOP"].map((account) => ({ account, stream: "GONE" }));
    assert.deepEqual(
      inTurn(known, [], (account) => account === "APP"),
      [known[1]],
    );
  });
});
