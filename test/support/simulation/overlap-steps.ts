import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { BackupPhase, World } from "./history.ts";
import type { Installation } from "./installation.ts";
import { idsOf } from "./oracle/stream-ledger.ts";

/** Starts a backup that waits in one of its phases, while the history continues. */
export async function startSlowBackup(installation: Installation, phase: BackupPhase): Promise<void> {
  const { relight } = installation.parts;
  if (installation.endSlowBackup) return;
  const file = join(relight.home, `held-${randomUUID()}`);
  let hasEnded = false;
  const running = relight
    .run<{ snapshot: string }>(["backup", "--allow-empty"], {
      variables: { SIMULATED_HOLD: JSON.stringify([phase, file]) },
    })
    .finally(() => {
      hasEnded = true;
    });
  running.catch(() => {});
  while (!hasEnded && !existsSync(file)) await sleep(10);
  if (!hasEnded) installation.note("overlap");
  const worldAtStart = installation.world;

  installation.endSlowBackup = async () => {
    installation.endSlowBackup = undefined;
    await installation.registerRuns();
    await rm(file, { force: true });
    const { code, summary, brief } = await running;
    const isComplete = code === 0 || code === 16;
    if (isComplete) markStored(installation, phase === "commit" ? worldAtStart : installation.world);
    else if (!installation.isDisturbed) installation.report([{ invariant: 7, code: "backup-failed", text: brief }]);
    // The snapshot that joins two runs backs up nothing itself.
    if (summary.snapshot) installation.retention.addRun(summary.snapshot, installation.keys);
    if (!installation.parts.agent) await installation.registerRuns([]);
  };
}

function markStored({ ledgers }: Installation, world: World): void {
  for (const [key, view] of world) ledgers.get(key)?.stored(idsOf(view));
}

/** Takes the follower's writes since the last snapshot out of the repository, as if they were still on their way. */
export async function delayLog(installation: Installation): Promise<void> {
  const { agent, relight } = installation.parts;
  await agent?.stop();
  installation.note("pause");
  const folder = join(relight.repository, "logs");
  const lastSnapshot = (await installation.snapshotIds()).at(-1) ?? "";
  const names = (await readdir(folder).catch(() => [])).filter((name) => name > lastSnapshot);
  for (const name of names) await rename(join(folder, name), join(relight.home, name));
  installation.beforeNextBackup.push(
    ...names.map((name) => () => rename(join(relight.home, name), join(folder, name))),
  );
}
