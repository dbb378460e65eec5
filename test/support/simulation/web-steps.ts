import type { Installation } from "./installation.ts";
import { isCritical } from "./oracle/alarms.ts";
import { announcementsOf, isRefusedForWorkers, printedCommands } from "./read-output.ts";

/**
 * Presses "Undo" for each loss that the web UI shows, and returns whether any job has run. The page offers a command as
 * the equivalent of each plan, so a job must do what the dry run of that command announces.
 */
export async function undoOnWeb(installation: Installation): Promise<boolean> {
  const { agent, relight, transcript } = installation.parts;
  if (!agent?.isRunning) return false;
  const alarms = (await agent.openAlarms()).web.filter((alarm) => alarm.kind === "history" && isCritical(alarm));
  const losses = new Map(
    alarms.map(({ incident, account, stream }) => [
      incident ?? `${account}/${stream}`,
      incident ? { incident } : { account, stream },
    ]),
  );
  let hasRun = false;
  for (const [name, loss] of losses) {
    const plan = await agent.planUndo(loss);
    if (!plan?.plan || plan.refusals.length > 0) continue;
    const preview = await relight.run([...(printedCommands(plan.command)[0] ?? []), "--dry-run"]);
    const { state, text } = await agent.carryOut(plan);
    transcript.push(`    web UI: undo ${name} -> ${state}: ${text}`);
    // No plan can foresee this refusal. Nothing may have changed, and the alarm's command takes over.
    if ("stream" in loss && isRefusedForWorkers(text)) {
      await installation.observeCommand();
      continue;
    }
    hasRun = true;
    installation.note("recovery");
    await installation.observeCommand(announcementsOf(preview, installation));
    if (preview.code !== 0 && state === "done") {
      const difference = `the web UI has undone the loss, but its command fails: ${preview.brief}`;
      installation.report([{ invariant: 4, code: "interfaces-differ", text: difference }]);
    }
  }
  return hasRun;
}
