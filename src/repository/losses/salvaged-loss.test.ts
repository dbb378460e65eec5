import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { RestoreRecord } from "../restores/restore-records.ts";
import { isSalvagedLoss } from "./salvaged-loss.ts";
import type { UnreleasedLoss } from "./unreleased-losses.ts";

const loss: UnreleasedLoss = { account: "APP", stream: "S", isGone: false, backups: ["01:00"] };
const salvage: RestoreRecord = {
  account: "APP",
  stream: "S",
  action: "create",
  at: "03:00",
  backups: [],
  undoes: [],
  isElsewhere: false,
  returned: 9,
  after: { created: "03:00", messages: 9, lastSequence: 10, lastTime: "00:30" },
  compared: [{ backups: ["01:00"], missing: 1, isPart: true, isSalvaged: true }],
};

const isSalvaged = (openLoss: UnreleasedLoss, restores: readonly RestoreRecord[], detectedAt = "02:00"): boolean =>
  isSalvagedLoss(openLoss, [{ detectedAt }], restores);

describe("a stream counts as salvaged", () => {
  it("after a salvage of its only loss", () => {
    assert.equal(isSalvaged(loss, [salvage]), true);
  });

  it("unless it has another loss, or was lost again", () => {
    assert.equal(isSalvaged({ ...loss, backups: ["01:00", "00:10"] }, [salvage]), false);
    assert.equal(isSalvaged({ ...loss, isGone: true }, [salvage]), false);
    assert.equal(isSalvaged(loss, [salvage], "04:00"), false);
  });

  it("unless the salvage went to other servers, or was replaced", () => {
    assert.equal(isSalvaged(loss, [{ ...salvage, isElsewhere: true }]), false);
    const compared = [{ backups: ["01:00"], missing: 5 }];
    assert.equal(isSalvaged(loss, [salvage, { ...salvage, action: "replace", at: "04:00", compared }]), false);
  });
});
