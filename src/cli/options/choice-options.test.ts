import assert from "node:assert/strict";
import { it } from "node:test";
import { flagDeclarations } from "../../hints/flag.ts";
import { flagsOfRecoveries, flagsOfRestores } from "../../restore/plan/choices.ts";
import { buildProgram, everyCommand } from "../build-program.ts";
import { commandPath } from "../command-path.ts";
import { choicesIn, choiceWords } from "./choice-options.ts";

it("every command that restores takes each flag of its table, and makes the same choice of it", () => {
  const commands = new Map(everyCommand(buildProgram()).map((command) => [commandPath(command), command]));
  for (const path of ["restore", "undo", "stream restore", "account restore", "cluster apply"]) {
    const command = commands.get(path)!;
    const table = path === "cluster apply" ? flagsOfRecoveries : flagsOfRestores;
    const words = Object.values(table).flatMap(([key]) => {
      const { name, value, choices } = flagDeclarations[key];
      return value ? [name, choices?.[0] ?? "3"] : name;
    });
    assert.deepEqual(command.parseOptions(words).unknown, [], path);
    assert.ok(Object.values(choicesIn(command.opts(), table)).every(Boolean), path);
    assert.deepEqual(choiceWords(command.opts(), table), words, path);
  }
});
