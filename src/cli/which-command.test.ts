import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishOne } from "../../test/support/publish.ts";
import { pasteIntoShell } from "../../test/support/relight-process.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { buildProgram } from "./build-program.ts";
import { subcommand } from "./command-path.ts";
import { addedHelpText, commandHelp } from "./output/command-help.ts";

const program = buildProgram();
const shortHelp = (name: string): string =>
  commandHelp(
    name.split(" ").reduce((parent, word) => subcommand(parent, word) ?? parent, program),
    false,
    80,
  );
const tooWide = (text: string): readonly string[] => text.split("\n").filter(({ length }) => length > 80);

it("the main help lists commands by symptom, in 80 columns", () => {
  const list =
    addedHelpText(program)
      .split("\n\n")
      .find((text) => text.startsWith("Which command?")) ?? "";
  assert.match(list, /purged.* relight undo/);
  // `status` does not ask the servers, and `--all-accounts` needs a system user.
  assert.match(list, /Not sure.* relight undo$/m);
  assert.match(list, /lost their disks.* relight restore latest --if-exists merge$/m);
  assert.deepEqual(tooWide(list), []);
});

it("the help of each restoring command names the others, in 80 columns", () => {
  const names = ["restore", "undo", "stream restore", "account restore", "cluster apply", "archive extract"];
  for (const name of names) {
    const help = shortHelp(name);
    assert.deepEqual(
      names.filter((other) => !help.includes(`  relight ${other} `)),
      [],
      name,
    );
    assert.deepEqual(tooWide(help), [], name);
  }
});

it("the short help has the exit codes of restore, and the flags of setup for alarms, RPO and copy", () => {
  assert.match(shortHelp("restore"), /Exit codes: 0 .*\b13\b.*\b16\b/s);
  for (const flag of ["--slack", "--rpo", "--copy-to"]) assert.ok(shortHelp("setup").includes(`\n  ${flag} <`), flag);
});

it("a restore that is given the other kind of backup suggests a command that works", async () => {
  await using stack = new AsyncDisposableStack();
  const server = stack.use(await LocalServer.start({ version: "2.15" }));
  const connection = await connect({ servers: server.url });
  stack.defer(() => connection.close());
  await jsRequest(connection, "STREAM.CREATE.ORDERS", { name: "ORDERS", subjects: ["orders"] });
  await publishOne(connection, { subject: "orders", payload: "x" });
  const run = async (code: number, line: string): Promise<string> => {
    const variables = { NATS_URL: server.url, RELIGHT_REPOSITORY: "repo" };
    const ended = await pasteIntoShell(server.directory, line, variables);
    assert.equal(ended.code, code, `${line}\n${ended.stdout}${ended.stderr}`);
    return ended.stdout + ended.stderr;
  };
  await run(0, "relight init --no-encryption && relight backup && relight stream backup ORDERS monday");
  await publishOne(connection, { subject: "orders", payload: "y" });
  assert.match(await run(1, "relight restore latest ORDERS"), /already exists.*`relight\sundo`/s);
  await jsRequest(connection, "STREAM.DELETE.ORDERS");

  for (const [code, typed, meant] of [
    [1, "stream restore ORDERS", "restore latest ORDERS --dry-run"],
    [1, "account restore latest", "restore latest --dry-run"],
    [1, "account restore ./repo", "restore latest --dry-run -r ./repo"],
    [2, "stream restore ORDERS -r repo --dry-run", "restore latest ORDERS -r repo --dry-run"],
    [2, "restore monday --dry-run", "stream restore monday --dry-run"],
    [10, "restore latest -r monday", `stream restore ${join(server.directory, "monday")} --dry-run`],
  ] as const) {
    const output = await run(code, `relight ${typed}`);
    assert.ok(output.includes(`relight ${meant}\n`), output);
    await run(0, `relight ${meant}`);
  }
  assert.doesNotMatch(await run(1, "relight stream restore ./tuesday"), /relight restore/);
});
