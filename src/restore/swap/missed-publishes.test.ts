import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { missedPublishes, publishIdentity } from "./missed-publishes.ts";
import type { HeardPublish } from "./publish-spool.ts";

const heard = (text: string): HeardPublish => ({
  identity: text,
  plain: { subject: text, headers: new Uint8Array(), payload: new Uint8Array(), isRequest: false },
});

/** Publishes in the order in which they were heard. The stream has stored all but `missed`. */
interface Traffic {
  readonly beforeBlock: readonly string[];
  readonly missed: readonly string[];
  readonly afterOpening: readonly string[];
  /** How many of `afterOpening` were heard too early to be sure that they reached the stream. */
  readonly doubtful: number;
}

async function findMissed(traffic: Traffic, isRemoved: (text: string) => boolean): Promise<string[]> {
  const { beforeBlock, missed, afterOpening, doubtful } = traffic;
  const all = [...beforeBlock, ...missed, ...afterOpening].map(heard);
  const period = (texts: readonly string[], heardBy: number | undefined) => ({
    identities: texts.filter((text) => !isRemoved(text)),
    removed: texts.filter(isRemoved).length,
    heardBy,
  });
  const publishes = missedPublishes({
    blocks: async function* () {
      yield all.slice(0, 3);
      yield all.slice(3);
    },
    periods: [period(beforeBlock, undefined), period(afterOpening, all.length)],
    from: 0,
    until: beforeBlock.length + missed.length + Math.min(doubtful, afterOpening.length),
  });
  return await Array.fromAsync(publishes, ({ subject }) => subject);
}

const trafficOf = (text: fc.Arbitrary<string>): fc.Arbitrary<Traffic> =>
  fc.record({
    beforeBlock: fc.array(text),
    missed: fc.array(text),
    afterOpening: fc.array(text),
    doubtful: fc.nat(12),
  });

describe("the publishes that a blocked stream has missed", () => {
  it("SW-07: are exactly those that it has not stored, also if their content repeats", async () => {
    const property = fc.asyncProperty(trafficOf(fc.constantFrom("a", "b", "c")), async (traffic) =>
      assert.deepEqual((await findMissed(traffic, () => false)).sort(), traffic.missed.toSorted()),
    );
    await fc.assert(property, { seed: 1 });
  });

  it("SW-07: are found in their order, whichever stored ones a consumer has removed", async () => {
    const property = fc.asyncProperty(trafficOf(fc.uuid()), fc.func(fc.boolean()), async (traffic, isRemoved) => {
      const all = [...traffic.beforeBlock, ...traffic.missed, ...traffic.afterOpening];
      fc.pre(new Set(all).size === all.length);
      assert.deepEqual(await findMissed(traffic, (text) => isRemoved(text)), traffic.missed);
    });
    await fc.assert(property, { seed: 1 });
  });

  it("are compared by subject, payload and the headers that a server leaves alone", () => {
    const identity = (subject: string, fields: string, payload: string): string =>
      publishIdentity(
        { name: "S" },
        { subject, headers: Buffer.from(fields && `NATS/1.0\r\n${fields}\r\n\r\n`), payload: Buffer.from(payload) },
      );
    assert.equal(identity("a", "Nats-Expected-Stream: S", "x"), identity("a", "", "x"));
    assert.equal(identity("a", "K: 1\r\nL:2", "x"), identity("a", "L: 2\r\nK: 1", "x"));
    const others = [identity("b", "", "x"), identity("a", "K: 1", "x"), identity("a", "", "y"), identity("a", "", "x")];
    assert.equal(new Set(others).size, 4);
  });
});
