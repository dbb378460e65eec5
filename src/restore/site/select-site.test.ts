import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { beforeLoss } from "./select-site.ts";

const time = (minute: number): string => new Date(minute * 60_000).toISOString();
const stream = (account: string, seen: number, gone?: number) => {
  return { account, takenAt: time(seen), vanishedAt: gone === undefined ? null : time(gone) };
};
const before = (minute: number): Date => new Date(minute * 60_000 - 1);

describe("the time before a site was lost", () => {
  it("is before all accounts were gone, also if only one shard has looked", () => {
    const accounts = [{ vanishedAt: time(1) }, { vanishedAt: time(5) }];
    assert.deepEqual(beforeLoss(accounts, [stream("A", 0, 1), stream("B", 4, 5), stream("B", 4)]), before(5));
  });

  it("is before the first shard missed its streams, if the accounts stay", () => {
    assert.deepEqual(beforeLoss([{}], [stream("A", 0, 1), stream("A", 4, 5), stream("A", 4, 6)]), before(5));
  });

  it("is found while a leaf domain does not answer", () => {
    assert.deepEqual(
      beforeLoss([{ vanishedAt: time(5) }, {}], [stream("A@hub", 4, 5), stream("B@leaf", 4)]),
      before(5),
    );
  });

  it("never hides a backup of a stream, and is not that of an ordinary deletion", () => {
    assert.equal(beforeLoss([{}], [stream("A@edge", 4, 5), stream("A@hub", 5)]), undefined);
    assert.equal(beforeLoss([{}], [stream("A", 4, 5), stream("A", 4)]), undefined);
    assert.equal(beforeLoss([], []), undefined);
  });
});
