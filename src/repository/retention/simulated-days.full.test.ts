import assert from "node:assert/strict";
import { it } from "node:test";
import { simulateRetention } from "../../../test/support/retention-year/simulation.ts";

it("keeps exactly the backups that an independent model requires, and each restores", async () => {
  const { differences, backups } = await simulateRetention({ days: 45, seed: 1, scale: 0.05, restoresAll: true });
  assert.deepEqual(differences, []);
  assert.ok(backups.refused > 0 && backups.restored === backups.read);
});
