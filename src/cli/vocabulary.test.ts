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
    command.exitOverride().configureOutput({ writeErr: () => {} });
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
  const declared = Object.values(flagDeclarations).map(({ name }) => name);
  const used = new Set(shown.flatMap(({ long = "" }) => (ofStores.includes(long) ? [] : long)));
  assert.deepEqual([...used].sort(), [...new Set([...declared, "--version"])].sort());
});

it("the spellings of the nats CLI and restic mean what the ones in the help mean", () => {
  assert.deepEqual(parsed("restore latest --repo /r"), parsed("restore latest -r /r"));
  assert.deepEqual(parsed("--tls-first stream ls --domain hub"), parsed("stream ls --tlsfirst --js-domain hub"));
});

it("a removed flag is unknown, and is not taken for another one", () => {
  for (const [command, ...flags] of [
    ["undo S", "--to"],
    ["restore latest S", "--to", "--until-seq", "--until-time", "--rename", "--name"],
    ["archive convert a b", "--from-seq", "--until-seq", "--until-time", "--rename", "--name"],
    ["archive extract a b", "--name"],
    ["verify", "--subset"],
    ["forget", "--keep-moments"],
    ["web", "--sign-in", "--behind-proxy"],
    ["cluster apply", "--release"],
    ["agent", "--config"],
    ["status", "--config"],
  ]) {
    for (const flag of flags) assert.throws(() => parsed(`${command} ${flag} 1`), { code: "commander.unknownOption" });
  }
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
