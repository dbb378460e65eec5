/** Follows "Refresh a staging site" in docs/sites.md, as it stands, on production's backup host. */
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { commandsBelow } from "../support/commands-below.ts";
import { saveContexts } from "../support/nats-contexts.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { numbered, read, SharedRepository, write } from "../support/sites.ts";

it("the recipe refreshes staging twice, and leaves production's status, losses and retention alone", async () => {
  await using shared = await SharedRepository.start();
  const home = shared.directory;
  const prod = await shared.place("prod");
  const staging = await shared.place("test");
  await saveContexts(home, { prod: { url: prod.url }, staging: { url: staging.url } });
  await mkdir(join(home, "relight"), { recursive: true });
  await writeFile(join(home, "relight", "relight.yaml"), `context: prod\nsite: prod\nrepository: ${shared.address}\n`);
  const paste = async (code: number, commands: string): Promise<string> => {
    const run = await pasteIntoShell(home, `set -e\n${commands}`, {});
    assert.equal(run.code, code, run.stdout + run.stderr);
    if (process.env.RELIGHT_SHOW_OUTPUT) console.log(run.stdout + run.stderr);
    return run.stdout;
  };
  const observeProduction = async (statusCode: number) => {
    const { state, alarms } = JSON.parse(await paste(statusCode, "relight status --json"));
    return {
      state,
      alarms: alarms.map(({ kind, stream }: Record<string, string>) => `${kind} ${stream}`),
      retention: await paste(0, "relight forget --site prod --keep-last 1 --dry-run --json"),
      messages: await read(prod.url),
    };
  };
  const [recipe = ""] = commandsBelow("sites.md", "Refresh a staging site");
  for (const stream of ["ORDERS", "LOGS", "CUSTOMERS"]) await write(prod.url, numbered("real", 20), stream);
  await paste(0, "relight backup");

  const healthy = await observeProduction(0);
  await paste(0, recipe);
  assert.deepEqual([await read(staging.url), await read(staging.url, "CUSTOMERS")], [numbered("real", 20), []]);
  assert.deepEqual(await observeProduction(0), healthy);

  for (const stream of ["ORDERS", "CUSTOMERS"]) await write(staging.url, ["test"], stream);
  await staging.api("STREAM.PURGE.LOGS");
  await write(prod.url, ["real 21"]);
  await prod.api("STREAM.PURGE.LOGS");
  await paste(16, "relight backup");
  const withLoss = await observeProduction(1);
  const refreshed = await paste(0, recipe);
  assert.deepEqual([await read(staging.url), await read(staging.url, "CUSTOMERS")], [numbered("real", 21), ["test"]]);
  assert.deepEqual(await observeProduction(1), withLoss);

  const [listSafetyBackups = ""] = /relight snapshots .*/.exec(refreshed) ?? [];
  assert.match(await paste(0, listSafetyBackups), /safety hold/);

  await paste(0, "relight undo LOGS --yes\nrelight backup\nrelight status");
  assert.deepEqual(await read(prod.url, "LOGS"), numbered("real", 20));
});
