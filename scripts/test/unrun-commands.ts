import { readFileSync } from "node:fs";
import { buildProgram, everyCommand } from "../../src/cli/build-program.ts";
import { commandPath } from "../../src/cli/command-path.ts";

/** The commands that no test has started. `log`: the file in which `test/support/relight-process.ts` notes them. */
export function unrunCommands(log: string): readonly string[] {
  const lines = readFileSync(log, "utf8").split("\n");
  const commands = everyCommand(buildProgram()).filter((command) => command.parent && command.commands.length === 0);
  return [...commands.map(commandPath), "agent", "web"].filter(
    (path) =>
      !lines.some((line) => line === path || line.startsWith(`${path} ${/^(agent|web)$/.test(path) ? "-" : ""}`)),
  );
}
