// The write-ahead record of a step. It goes into the ledger before the request is sent, so that the run after a crash
// knows, for example, that a stream was deleted on purpose and still has to be restored.

import type { LossReport } from "../../restore/plan/loss-report.ts";
import type { Context } from "../../system/context.ts";
import { timestamp } from "../../system/timestamp.ts";
import { changeLedgerFile } from "../ledger/ledger-file.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { noteBegun } from "../plan/record-step.ts";
import { emptyLedger, findStream, type Ledger, type ManualCheck, streamKey, withChecks } from "../state/ledger.ts";
import { withAbsolutePath } from "../state/pending-restores.ts";
import { withUnreported } from "../state/unreported-losses.ts";

export interface StepIntent {
  readonly step: PlanStep;
  /** What the operator has to check if the step takes effect. */
  readonly checks: readonly ManualCheck[];
  /** The provisional loss reports, by stream key. */
  readonly losses: ReadonlyMap<string, LossReport>;
}

/** Writes the record. Returns a function that rolls it back. Both throw FILE_SYSTEM and LOCKED. */
export async function recordStepIntent(
  context: Context,
  ledgerPath: string,
  intent: StepIntent,
): Promise<() => Promise<unknown>> {
  const { step, checks, losses } = intent;
  let original = emptyLedger;
  await changeLedgerFile(ledgerPath, (ledger) => {
    original = ledger;
    const withReports = withUnreported(withChecks(ledger, checks), losses);
    return noteBegun(withReports, { ...step, givesUp: step.givesUp.map(withAbsolutePath) }, timestamp(context));
  });
  return () => changeLedgerFile(ledgerPath, (current) => withoutIntent(current, original, intent));
}

/** Reverts only this step's entries, because concurrent steps may have changed the others. */
function withoutIntent(current: Ledger, original: Ledger, { step, checks, losses }: StepIntent): Ledger {
  const affectedKeys = new Set([step.target, ...step.givesUp].map(({ account, stream }) => `${account}/${stream}`));
  const originalCheckIds = new Set(original.checks?.map((check) => check.step));
  const addedCheckIds = checks.map((check) => check.step).filter((id) => !originalCheckIds.has(id));
  const originalReports = Array.from(losses.keys(), (key) => [key, original.unreported?.[key]] as const);
  const originalServer = original.servers.find(({ name }) => name === step.target.server);
  return {
    ...withUnreported(current, originalReports),
    checks: current.checks?.filter((check) => !addedCheckIds.includes(check.step)),
    accepted: Object.fromEntries([
      ...Object.entries(current.accepted ?? {}).filter(([key]) => !affectedKeys.has(key)),
      ...Object.entries(original.accepted ?? {}).filter(([key]) => affectedKeys.has(key)),
    ]),
    servers: current.servers.map((server) => (server.name === originalServer?.name ? originalServer : server)),
    streams: current.streams.flatMap((stream) => {
      if (!affectedKeys.has(streamKey(stream.account, stream.name))) return stream;
      // An entry that the step added is removed.
      return findStream(original, stream.account, stream.name) ?? [];
    }),
  };
}
