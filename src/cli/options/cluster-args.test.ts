import assert from "node:assert/strict";
import { it } from "node:test";
import { Command } from "commander";
import { clusterCommandArgs } from "./cluster-args.ts";

function commandWithContext(parent: string, source: "cli" | "implied"): Command {
  const command = new Command(parent).command("status").option("--context <name>");
  return command.setOptionValueWithSource("context", "shop", source);
}

it("a suggested cluster command repeats a typed context, but is not restricted to the first configured account", () => {
  for (const parent of ["cluster", "relight"]) {
    assert.deepEqual(clusterCommandArgs(commandWithContext(parent, "cli")).status, ["--context", "shop"]);
    assert.deepEqual(clusterCommandArgs(commandWithContext(parent, "implied")).status, []);
  }
});
