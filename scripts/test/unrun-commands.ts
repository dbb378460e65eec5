import { readFileSync } from "node:fs";
import { buildProgram, everyCommand } from "../../src/cli/build-program.ts";
import { commandPath } from "../../src/cli/command-path.ts";

/** The commands that no test has started. `log`: the file in which `test/support/relight-process.ts` notes them. */
export function unrunCommands(log: string): readonly string[] {
  const lines = readFileSync(log, "utf8");
  const commands = everyCommand(buildProgram()).filter((command) => command.parent && command.commands.length === 0);
  // Flags may come before a command.
  const patterns = new Map(commands.map(commandPath).map((path) => [path, `^(?:-\\S+ \\S+ )*${path}(?: |$)`]));
  // These two also have commands below them.
  for (const path of ["agent", "web"]) patterns.set(path, `^${path}(?: -|$)`);
  return [...patterns].flatMap(([path, pattern]) => (new RegExp(pattern, "m").test(lines) ? [] : path));
}
