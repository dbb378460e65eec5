import assert from "node:assert/strict";
import { it } from "node:test";
import { RelightError } from "../../../errors.ts";
import { permissionDenied } from "../../../jetstream/permission-denied.ts";
import type { RestorePlan } from "../../../restore/plan/restore-plan.ts";
import { withoutDenials } from "./denied-plans.ts";

it("keeps the plan that the agent's user may not run, and points to the restore user", () => {
  const failed = { stream: "S", status: "failed", plan: { stream: "S" } as RestorePlan } as const;
  const denied = { ...failed, error: permissionDenied({ operation: "publish", subject: "$JS.API.STREAM.RESTORE.S" }) };
  const timedOut = { ...failed, error: new RelightError("TIMEOUT", "timed out") };

  const { results, warning = "" } = withoutDenials([denied, timedOut]);

  assert.deepEqual(
    results.map(({ status }) => status),
    ["planned", "failed"],
  );
  assert.match(warning, /cannot make this change .*STREAM\.RESTORE\.S.*Connect as the restore user/);
  assert.equal(withoutDenials([timedOut]).warning, undefined);
});
