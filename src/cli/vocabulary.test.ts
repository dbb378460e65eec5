import assert from "node:assert/strict";
import { it } from "node:test";
import { flagDeclarations } from "../hints/flag.ts";
import { storeOptions } from "../repository/store/store-kinds.ts";
import { buildProgram, everyCommand } from "./build-program.ts";
import { commandPath } from "./command-path.ts";
import { firstPageFormat } from "./output/help-format.ts";

/** The flags of a command line, without running it. */
function parsed(line: string): Readonly<Record<string, unknown>> {
  const program = buildProgram();
  let flags = {};
  for (const command of everyCommand(program)) {
    command.exitOverride();
    if (command.commands.length === 0 || command.options.length > 0) {
      command.action(() => {
        flags = command.optsWithGlobals();
      });
    }
  }
  program.parse(line.split(" "), { from: "user" });
  return flags;
}

it("every flag of every help is declared, and every declared one is used", () => {
  const shown = everyCommand(buildProgram()).flatMap(({ options }) => options.filter(({ hidden }) => !hidden));
  const ofStores = storeOptions.flatMap(({ words }) => [`--${words.join("-")}`, `--to-${words.join("-")}`]);
  const declared = Object.values(flagDeclarations).flatMap(({ name, isHidden }) => (isHidden ? [] : name));
  const used = new Set(shown.flatMap(({ long = "" }) => (ofStores.includes(long) ? [] : long)));
  assert.deepEqual([...used].sort(), [...new Set([...declared, "--version"])].sort());
});

it("the released spellings mean what the ones in the help mean", () => {
  const time = "2026-12-18T03:10:00Z";
  for (const [released, shown] of [
    [`undo S --to ${time} --yes --json`, `undo S --at ${time} -y -j`],
    ["restore latest --until-seq 7 --repo /r", "restore latest --last-seq 7 -r /r"],
    ["archive convert a b --from-seq 2 --rename B --to v1", "archive convert a b --first-seq 2 --as B --to v1"],
    ["archive extract a b --name B", "archive extract a b --as B"],
    ["verify --subset 5%", "verify --read-data-subset 5%"],
    ["forget --keep-moments 3d", "forget --keep-point-in-time 3d"],
    ["web --sign-in u --behind-proxy https://a", "web --users-file u --public-url https://a"],
    ["agent --config f", "agent --agent-config f"],
    ["status --config f", "--agent-config f status"],
    ["--tls-first stream ls --domain hub", "stream ls --tlsfirst --js-domain hub"],
  ] as const) {
    assert.deepEqual(parsed(released), parsed(shown), released);
  }
  assert.equal(parsed("restore latest S --config f").config, "f");
  assert.equal(parsed("restore latest S --config f").agentConfig, undefined);
});

it("each command that opens a repository takes --repo and the agent's file, and each that asks takes -y", () => {
  for (const command of everyCommand(buildProgram())) {
    const has = (name: string): boolean => command.options.some(({ long, short }) => long === name || short === name);
    if (has("--repository")) assert.ok(has("--repo") && has("--agent-config"), commandPath(command));
    if (has("--yes")) assert.ok(has("-y"), commandPath(command));
  }
});

it("the first page of the help has a dozen commands, and says where the others are", () => {
  const page = buildProgram().configureHelp(firstPageFormat).helpInformation();
  const [, listed = ""] = /Common commands:\n(.*?)\n\n/s.exec(page) ?? [];
  assert.equal(listed.split("\n").length, 12);
  assert.match(page, /more commands: relight help --all/);
});
