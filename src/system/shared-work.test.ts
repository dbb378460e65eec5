import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { SharedWork } from "./shared-work.ts";

describe("shared work", () => {
  it("is done once for all who ask meanwhile, and tells each of them of its failure", async () => {
    const shared = new SharedWork<number>();
    let runs = 0;
    const count = (): Promise<number> => nextTurn(++runs);
    const ask = (name: string, work = count): Promise<number> => shared.run(name, undefined, work);
    assert.deepEqual(await Promise.all([ask("a"), ask("a"), ask("b")]), [1, 1, 2]);
    const failing = [ask("a", () => Promise.reject(new Error("refused"))), ask("a")];
    await Promise.all(failing.map((one) => assert.rejects(one, /refused/)));
    assert.equal(await ask("a"), 3);
  });

  it("is begun again, once, for those who have not cancelled it", async () => {
    const shared = new SharedWork<number>();
    const first = new AbortController();
    let runs = 0;
    const cancelled = shared.run("a", first.signal, () => nextTurn(0, { signal: first.signal }));
    const others = [1, 2].map(() => shared.run("a", undefined, () => nextTurn(++runs)));
    first.abort();
    await assert.rejects(cancelled, { name: "AbortError" });
    assert.deepEqual(await Promise.all(others), [1, 1]);
  });
});
