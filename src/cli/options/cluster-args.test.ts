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

it("the peer-remove commands pass their connection and system user on to the cluster commands that they suggest", () => {
  for (const [group, parent] of [
    ["server", "raft"],
    ["stream", "cluster"],
  ] as const) {
    const command = new Command(group).command(parent).command("peer-remove");
    command.option("--context <name>").option("--system-context <name>").option("--force-server <name>");
    command.parse(["--context", "shop", "--system-context", "sys", "--force-server", "n3"], { from: "user" });
    const { plan, apply, verify } = clusterCommandArgs(command);
    for (const words of [plan, apply, verify])
      assert.deepEqual(words, ["--context", "shop", "--system-context", "sys"], `${group} ${parent}`);
  }
});
