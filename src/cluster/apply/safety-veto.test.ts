import assert from "node:assert/strict";
import { it } from "node:test";
import { failWith, streamStep } from "../../../test/support/scripted-steps.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import { SafetyVeto } from "./safety-veto.ts";

it("CA-20: a plan that saves a live stream needs a writable repository or a named directory", async () => {
  const written = await WrittenRepository.init();
  const repository = written.open({ put: failWith("STORE_DENIED") });
  const plan = { steps: [streamStep("scale-up"), streamStep("delete-stub")] };
  assert.match((await new SafetyVeto({ repository }).check(plan))?.hint ?? "", /--safety-dir \S+$/);

  assert.equal(await new SafetyVeto({ repository: written.open({}) }).check(plan), null);
  assert.equal(await new SafetyVeto({ repository, choices: { safetyDirectory: "named" } }).check(plan), null);
  assert.equal(await new SafetyVeto({ repository }).check({ steps: [streamStep("restore")] }), null);
  assert.equal(await new SafetyVeto({}).check(plan), null);
});
