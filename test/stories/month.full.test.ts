import assert from "node:assert/strict";
import { it } from "node:test";
import { playMonth } from "../support/month/play-month.ts";

it("ordinary days raise no alarm, and each accident raises one that its own advice ends", async () => {
  const { falseAlarms, missed, deadEnds, accidents } = await playMonth(
    { version: "2.10", servers: 1 },
    { isShort: true },
  );
  assert.deepEqual([...falseAlarms, ...missed, ...deadEnds], []);
  assert.equal(accidents, 6);
});
