import assert from "node:assert/strict";
import type { RecoveryEvent, RecoveryOutcome } from "../../../src/cluster/apply/recovery-request.ts";

/** Asserts that all steps were carried out and verified, and that nothing is left. */
export function assertRecovered({ status, summary, steps, left }: RecoveryOutcome): void {
  const said = [
    ...steps.map(({ id, state, error }) => `${id} ${state} ${error?.message ?? ""}`),
    ...left.map(({ text }) => text),
  ];
  assert.equal(status, "recovered", `${summary}\n${said.join("\n")}`);
}

/** Ids of the steps that were carried out, in order. */
export const stepsDone = ({ steps }: RecoveryOutcome): readonly string[] =>
  steps.filter(({ state }) => state === "done").map(({ id }) => id);

/** Prints events with RELIGHT_SHOW=1, to find out why a scenario fails. */
export function showEvent(event: RecoveryEvent): void {
  if (!process.env.RELIGHT_SHOW) return;
  const at = new Date().toISOString();
  if (event.kind === "planned") {
    const steps = event.plan.steps.map(
      ({ id, state, blockers }) => `${id} ${state} ${blockers.map(({ code }) => code)}`,
    );
    console.error(`${at} ${event.plan.outlook}: ${steps.join(", ")}`);
  } else if (event.kind === "progress") console.error(`${at}   ${event.step.id}: ${event.text}`);
  else if (event.kind === "step-ended")
    console.error(`${at}   ${event.step.id} ${event.step.state} ${event.step.error?.message ?? ""}`);
  else if (event.kind === "changed") console.error(`${at} changed: ${event.changes.join("; ")}`);
  else console.error(`${at} ${event.kind} ${"step" in event ? event.step.id : ""}`);
}
