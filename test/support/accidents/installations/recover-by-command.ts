import { ExitCode } from "../../../../src/errors.ts";
import { summaryOf } from "../../relight-process.ts";
import type { Damage } from "./cause-accident.ts";
import { overwrittenKey, type Scene } from "./scene.ts";
import { findCommands, type Terminal } from "./terminal.ts";

/** The fields of an alarm that `relight status --json` and the web UI have in common. */
export interface ShownAlarm {
  readonly id: string;
  readonly kind: string;
  readonly account: string | null;
  readonly stream: string | null;
  readonly incident?: string | undefined;
  readonly cure: string;
}

/** Recovers with the commands that Relight prints. A key undo and a replacement are typed as the manual shows them. */
export async function recoverByCommand(scene: Scene, damage: Damage, terminal: Terminal): Promise<void> {
  const target = `${scene.installation.victim.name}/${scene.stream}`;
  switch (scene.cell.accident) {
    case "key":
      return await terminal.confirm(["undo", target, "--at", damage.before, "--key", overwrittenKey]);
    case "replacement":
      return await terminal.confirm(["restore", "latest", target, "--if-exists", "replace"]);
    case "consumer": {
      const { stdout } = await terminal.run(["undo"]);
      const command = findCommands(stdout, ["undo"]).find((args) => args[1]?.endsWith(scene.stream));
      return await terminal.confirm(command ?? noCommand("relight undo", stdout));
    }
    default: {
      if (needsClusterRecovery(scene)) return await followClusterStatus(terminal);
      const readAlarms = async (): Promise<readonly ShownAlarm[]> =>
        summaryOf(await terminal.run(["status", "--json"], [ExitCode.ok, ExitCode.failed])).alarms as ShownAlarm[];
      await resolveAlarms(scene, readAlarms, async ({ cure }) => {
        const [command] = findCommands(cure, ["undo", "restore"]);
        await terminal.confirm(command ?? noCommand("the alarm", cure));
      });
    }
  }
}

export const needsClusterRecovery = ({ cell, installation }: Scene): boolean =>
  cell.accident === "disk" && installation.isClustered;

/** Resolves the scene's data loss alarms one at a time. Throws if there is none, or if they do not end. */
export async function resolveAlarms(
  scene: Scene,
  readAlarms: () => Promise<readonly ShownAlarm[]>,
  resolve: (alarm: ShownAlarm) => Promise<void>,
): Promise<void> {
  // A lost disk has servers of its own, so all alarms belong to it.
  const isOfScene = ({ kind, stream }: ShownAlarm): boolean =>
    kind === "history" && (scene.cell.accident === "disk" || stream === scene.stream);
  const maxSteps = scene.cell.accident === "disk" ? 1 + scene.installation.decoys.length + scene.copies.length : 1;
  for (let step = 0; ; step++) {
    const alarm = (await readAlarms()).find(isOfScene);
    if (!alarm && step === 0) throw new Error("no alarm reports the loss");
    if (!alarm) return;
    if (step === maxSteps) throw new Error(`the alarm remains: ${alarm.id}`);
    await resolve(alarm);
  }
}

async function followClusterStatus(terminal: Terminal): Promise<void> {
  const { stdout } = await terminal.run(["cluster", "status"], [ExitCode.ok, ExitCode.failed, ExitCode.incomplete]);
  const [command] = findCommands(stdout, ["cluster apply", "undo", "restore"]);
  await terminal.confirm(command ?? noCommand("relight cluster status", stdout));
}

function noCommand(source: string, text: string): never {
  throw new Error(`${source} prints no command: ${text}`);
}
