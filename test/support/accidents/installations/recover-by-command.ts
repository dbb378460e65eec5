import { ExitCode } from "../../../../src/errors.ts";
import { eventually } from "../../eventually.ts";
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
      const command = findCommands(stdout).find((args) => args[1]?.endsWith(scene.stream));
      if (!command) throw new Error(`relight undo does not list the consumer: ${stdout}`);
      return await terminal.confirm(command);
    }
    default: {
      if (needsClusterRecovery(scene)) return await followClusterStatus(terminal);
      const readAlarms = async (): Promise<readonly ShownAlarm[]> =>
        summaryOf(await terminal.run(["status", "--json"], [ExitCode.ok, ExitCode.failed])).alarms as ShownAlarm[];
      await resolveAlarms(scene, readAlarms, ({ cure }) => terminal.paste(cure));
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
  const readSceneAlarms = async (): Promise<readonly ShownAlarm[]> => (await readAlarms()).filter(isOfScene);
  let alarms = await readSceneAlarms();
  if (alarms.length === 0) throw new Error("no alarm reports the loss");
  for (let [alarm] = alarms; alarm; [alarm] = alarms) {
    const openCount = alarms.length;
    await resolve(alarm);
    // An agent learns of a command's restore only when it next reads the repository.
    alarms = await eventually(async () => {
      const remaining = await readSceneAlarms();
      if (remaining.length >= openCount) throw new Error(`the alarm remains: ${remaining[0]?.id}`);
      return remaining;
    }, 1_000);
  }
}

async function followClusterStatus(terminal: Terminal): Promise<void> {
  const { stdout } = await terminal.run(["cluster", "status"], [ExitCode.ok, ExitCode.failed, ExitCode.incomplete]);
  await terminal.paste(stdout);
}
