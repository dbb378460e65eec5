import assert from "node:assert/strict";
import { it } from "node:test";
import { ago, backedUp } from "../../../test/support/sketch-overview.ts";
import { shardOf } from "../../repository/snapshots/shard.ts";
import { isAccountEmptied } from "./emptied-account.ts";

/** Shard 0 of 2 has missed its streams 5 minutes ago, and shard 1 has seen its own at `seenAt`. */
const entries = (seenAt: string) =>
  [..."ABCDEFGH"].map((stream) =>
    shardOf({ account: "APP", stream }, 2) === 0
      ? backedUp(stream, ago(10), { vanishedAt: ago(5) })
      : backedUp(stream, seenAt),
  );

it("takes an account for emptied if one shard has found nothing, and no other has run since", () => {
  assert.equal(isAccountEmptied(entries(ago(10)), 2), true);
  assert.equal(isAccountEmptied(entries(ago(1)), 2), false);
  assert.equal(isAccountEmptied(entries(ago(10))), false, "without shards, a run has looked for some streams only");
});
