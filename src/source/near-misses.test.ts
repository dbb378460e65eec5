import assert from "node:assert/strict";
import { it } from "node:test";
import { nearMisses } from "./select-streams.ts";

const streams = ["TMP_1", "LOGS", "A,B"].map((stream) => ({ account: "SHOP", stream }));

it("warns of a comma-separated list and of an account name, which match no stream", () => {
  assert.match(nearMisses(["TMP_*,LOGS"], streams).join(), /"TMP_\*,LOGS".*separately/);
  assert.match(nearMisses(["SHOP"], streams).join(), /'SHOP\/\*'/);
});

it("does not warn of a stream whose name has a comma, or of one that may be created later", () => {
  assert.deepEqual(nearMisses(["A,B", "PAYMENTS"], streams), []);
});
