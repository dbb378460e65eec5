import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { hasTurn, isOldEnough } from "./repack-turn.ts";

const minute = 60_000;
const day = 86_400_000;
const withinMs = 7 * day;
const packs = Array.from({ length: 2_000 }, (_, index) => createHash("md5").update(String(index)).digest("hex"));

describe("the turns of packs", () => {
  it("RP-65: come before the time is over and not before six days, however often backups run", () => {
    for (const everyMs of [5 * minute, 47 * minute, day / 2, day, 3.5 * day, 7 * day]) {
      for (const pack of packs.slice(0, 50)) {
        let now = everyMs;
        const isDue = (turn = { since: now - everyMs, now, withinMs }): boolean =>
          hasTurn(pack, turn) && isOldEnough({ modified: new Date(0) }, turn);
        while (!isDue() && now <= withinMs) now += everyMs;
        assert.ok(now >= 6 * day && now <= withinMs, `every ${everyMs} ms: after ${now / day} days`);
      }
    }
  });

  it("spread the packs over the backups of half a day", () => {
    const counts = Array.from({ length: 144 }, (_, run) => {
      const turn = { since: run * 5 * minute, now: (run + 1) * 5 * minute, withinMs };
      return packs.filter((pack) => hasTurn(pack, turn)).length;
    });
    assert.equal(
      counts.reduce((a, b) => a + b),
      packs.length,
    );
    assert.ok(Math.max(...counts) < 30);
  });
});
