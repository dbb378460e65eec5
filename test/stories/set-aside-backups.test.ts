import assert from "node:assert/strict";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { pasteIntoShell } from "../support/relight-process.ts";
import { type Place, read, SharedRepository, withConnection, write } from "../support/sites.ts";
import { failOver, later, named, real } from "../support/two-sites/fail-over.ts";

/** Production returns to east, which lacks what west has acknowledged. Returns the output of the move. */
async function moveBack(shared: SharedRepository) {
  const { east, west } = await failOver(shared);
  await west[Symbol.asyncDispose]();
  await write(east.url, ["east only"]);
  await shared.ends(16, east, `backup ${named}`);
  const moved = await shared.ends(0, undefined, "site move prod --to east");
  await shared.backUp(east, named);
  return { east, moved };
}

async function pasteCommand(shared: SharedRepository, text: string, verb: string, flags = ""): Promise<string> {
  const [command] = new RegExp(`relight ${verb} [^\`\n]*`).exec(text) ?? assert.fail(`no ${verb} in: ${text}`);
  const run = await pasteIntoShell(shared.directory, `${command} ${flags}`, {});
  assert.equal(run.code, 0, command + run.stdout + run.stderr);
  return run.stdout;
}

describe("snapshots that a move has set aside", () => {
  it("ST-34: are a warning until the printed merge has restored their messages", async () => {
    await using shared = await SharedRepository.start();
    const { east, moved } = await moveBack(shared);
    assert.match(moved, /may have acknowledged messages that are missing from \$G\/ORDERS/);
    assert.match(await shared.ends(0, east, "undo"), /Set-aside snapshot/);
    assert.match(await shared.ends(0, east, "undo --json"), /"set_aside":\[\{[^}]*"stream":"ORDERS"/);
    await pasteCommand(shared, await shared.ends(3, east, `status ${named}`), "restore", "--yes");
    assert.deepEqual((await read(east.url)).toSorted(), [...real, ...later, "east only"].toSorted());
    await shared.ends(0, undefined, `status ${named}`);
    assert.equal(await shared.backUp(east, named), "prod");
    await shared.ends(0, undefined, `status ${named}`);
  });

  it("ST-34: include the backup before a loss on the other servers", async () => {
    await using shared = await SharedRepository.start();
    const { east, west } = await failOver(shared);
    await west.api("STREAM.PURGE.ORDERS");
    await shared.ends(16, west, `backup ${named}`);
    await shared.ends(16, east, `backup ${named}`);
    await shared.ends(0, undefined, "site move prod --to east");
    await pasteCommand(shared, await shared.ends(3, east, `status ${named}`), "restore", "--yes");
    assert.deepEqual(await read(east.url), [...real, ...later]);
  });

  it("ST-34: stay a warning if the merge keeps other values of their keys, until the printed command restores them", async () => {
    await using shared = await SharedRepository.start();
    const [east, west] = [await shared.place("east"), await shared.place("west")];
    const put = (place: Place, value: string): Promise<unknown> =>
      withConnection(place.url, (connection) => connection.request("$KV.FLAGS.mode", value));
    await east.api("STREAM.CREATE.KV_FLAGS", { name: "KV_FLAGS", subjects: ["$KV.FLAGS.>"], max_msgs_per_subject: 1 });
    await put(east, "old");
    await shared.backUp(east, named);
    await east.restart();
    await shared.ends(0, west, `restore latest ${named}`);
    await put(west, "new");
    await shared.backUp(west, named);
    await shared.ends(16, east, `backup ${named}`);
    await shared.ends(0, undefined, "site move prod --to east");

    const report = await pasteCommand(shared, await shared.ends(3, east, `status ${named}`), "restore", "--yes");
    assert.match(report, /kept the current value of 1 key \(mode\).*will show a warning/s);
    assert.deepEqual(await read(east.url, "KV_FLAGS"), ["old"]);
    await shared.ends(3, undefined, `status ${named}`);
    await pasteCommand(shared, report, "restore", "--yes");
    assert.deepEqual(await read(east.url, "KV_FLAGS"), ["new"]);
    await shared.ends(0, undefined, `status ${named}`);
  });

  it("ST-34: are no warning after a release, and still restore", async () => {
    await using shared = await SharedRepository.start();
    const { moved } = await moveBack(shared);
    await pasteCommand(shared, await shared.ends(3, undefined, `status ${named}`), "release");
    await shared.ends(0, undefined, `status ${named}`);
    const [, snapshot] = /Set-aside snapshot (\S+)/.exec(moved) ?? [];
    assert.deepEqual(await shared.stored("prod", snapshot), [...real, ...later]);
  });
});

it("ST-35: a conflict tells servers with the same name and address apart by their times and messages", async () => {
  await using shared = await SharedRepository.start();
  const prod = await shared.place("n1");
  const oldDisk = join(shared.directory, "old-disk");
  await write(prod.url, real);
  await shared.backUp(prod);
  await prod.restart({}, () => rename(prod.disk, oldDisk));
  await write(prod.url, later);
  await shared.backUp(prod);
  await prod.restart({ emptyDisk: true }, () => rename(oldDisk, prod.disk));
  const bothSets =
    /first set \(first seen .* UTC, with 5 messages in 1 stream .*second set \(back since .* UTC, with 20 messages/;
  assert.match((await shared.json<"backup">(prod, "backup")).site_questions?.[0]?.text ?? "", bothSets);
  assert.match(await shared.ends(1, undefined, "status"), bothSets);
});
