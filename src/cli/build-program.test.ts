import assert from "node:assert/strict";
import { it } from "node:test";
import type { Command } from "commander";
import { buildProgram, everyCommand } from "./build-program.ts";

const flagsOf = (command: Command | undefined): unknown =>
  command && everyCommand(command).map((one) => [one.name(), ...one.options.map(({ flags }) => flags)]);

it("a command that is built alone has the flags that it has in the whole tree", () => {
  for (const command of buildProgram().commands) {
    const alone = buildProgram(command.name()).commands.find((one) => one.name() === command.name());
    assert.deepEqual(flagsOf(alone), flagsOf(command));
  }
  assert.equal(buildProgram("status").commands.length, 1);
});
