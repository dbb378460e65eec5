import { setTimeout as sleep } from "node:timers/promises";
import { backUp, reportFalseAlarm } from "./backup-steps.ts";
import { noteFinishedJobs, playAccident } from "./event-steps.ts";
import { type PipelineStep, streamKey } from "./history.ts";
import type { Installation } from "./installation.ts";
import { change, checkConsumers } from "./operator-steps.ts";
import { type Job, judgePipeline } from "./oracle/pipeline.ts";
import type { StreamLedger } from "./oracle/stream-ledger.ts";
import { during } from "./traffic.ts";

interface Pipeline {
  readonly input: StreamLedger;
  readonly consumer: string;
  readonly outputs: readonly StreamLedger[];
}

interface BackupSummary {
  readonly snapshot: string;
  readonly unexpected: readonly { readonly account: string; readonly stream: string; readonly text: string }[];
}

/** Backs up a running pipeline, deletes its streams, and restores that backup. */
export async function losePipeline(installation: Installation, step: PipelineStep): Promise<void> {
  const { relight } = installation.parts;
  const keys = [step.stream, ...step.outputs];
  const addresses = installation.backups.at(-1)?.addresses;
  const isReady = keys.every((key) => installation.world.has(key) && addresses?.has(key));
  const ledgers = keys.flatMap((key) => installation.ledgers.get(key) ?? []);
  const [input, ...outputs] = ledgers;
  if (!isReady || !input?.view?.consumers[step.consumer]) return;
  if (installation.has("lost-packs") || installation.has("rename-account")) return;

  const before = installation.world;
  noteFinishedJobs(installation, input);
  const { snapshot, jobs } = await backUpUnderLoad(installation, { input, consumer: step.consumer, outputs });
  if (snapshot === undefined) return await backUp(installation);
  for (const stream of keys) await playAccident(installation, { do: "delete", stream });
  for (const [place, group] of Map.groupBy(ledgers, ({ spec }) => spec.place)) {
    const names = group.map(({ spec }) => addresses?.get(streamKey(spec)) as string);
    await change(installation, ["restore", snapshot, ...names, "--context", relight.contextOf(place)]);
  }
  installation.report(judgePipeline(step, jobs, { before, restored: installation.world }), step.stream);
  await checkConsumers(installation);
  await installation.startApplication();
  // The oracle knows the exact content only of a backup without traffic.
  await backUp(installation);
}

/** Relight cannot know that an in-memory consumer finished the backlog of the last backup before a restart reset it. */
function mayHaveSkipped(
  installation: Installation,
  { account, stream, text }: BackupSummary["unexpected"][number],
): boolean {
  const key = installation.keyOf(account, stream) ?? "";
  const backedUp = installation.backups.findLast(({ world }) => world.has(key))?.world.get(key);
  return (installation.ledgers.get(key)?.spec.consumers ?? []).some(
    ({ name, isInMemory }) =>
      isInMemory && text.includes(`"${name}" lost its position`) && backedUp?.consumers[name]?.backlog.length,
  );
}

/** `snapshot` is undefined unless the backup was complete. */
async function backUpUnderLoad(
  installation: Installation,
  { input, consumer, outputs }: Pipeline,
): Promise<{ readonly snapshot: string | undefined; readonly jobs: readonly Job[] }> {
  const { application, relight } = installation.parts;
  const jobs: Job[] = [];
  const publishResults = async (id: number, sequence: number): Promise<void> => {
    const results: number[] = [];
    for (const output of outputs) {
      const published = await application.publish(output.spec, 1);
      output.published(published);
      results.push(...published.keys());
    }
    jobs.push({ id, sequence, results });
  };
  await installation.registerRuns();
  const ran = await during(relight.run<BackupSummary>(["backup"]), async () => {
    // One of two consecutive messages passes a filter.
    input.published(await application.publish(input.spec, 2));
    const { finished } = await application.work(input.spec, consumer, { count: 2, process: publishResults });
    input.acknowledged(consumer, finished);
  });
  if (JSON.stringify(ran.summary).includes("max_msg_size")) installation.note("too-large-for-link");
  if (ran.code !== 0 && !installation.isDisturbed) {
    // The restore that follows can end an alarm before the status is read, so a reported loss is judged here.
    const reported = ran.code === 16 ? (ran.summary.unexpected ?? []) : [];
    for (const loss of reported) if (!mayHaveSkipped(installation, loss)) reportFalseAlarm(installation, loss);
    if (reported.length === 0) installation.report([{ invariant: 7, code: "backup-failed", text: ran.brief }]);
  }
  await installation.registerRuns();
  const snapshot = (await installation.snapshotIds()).find((id) => id === ran.summary.snapshot);
  const isComplete = snapshot !== undefined && (ran.code === 0 || ran.code === 16);
  // The ledgers still have the state from before the traffic, which is the least that the backup must contain.
  if (isComplete) for (const ledger of installation.ledgers.values()) if (ledger.view) ledger.backedUp();
  // A queue removes acknowledged messages a moment after it has answered.
  await sleep(200);
  await installation.observe();
  return { snapshot: isComplete ? snapshot : undefined, jobs };
}
