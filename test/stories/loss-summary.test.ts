/** The summary at the end of a restore, through the command. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { Summary } from "../../src/results/summary-json.ts";
import { RawBucket } from "../support/bucket-clients.ts";
import { jsRequest } from "../support/js-request.ts";
import { pasteIntoShell, runRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { ShippedSchemas } from "../support/shipped-schemas.ts";
import { createStream, purgeStream } from "../support/stream-setup.ts";
import { UndoStage } from "../support/undo-stage.ts";

it("a partial restore ends with the command that gets the rest, also with --quiet and in JSON", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { nc, directory, session, server } = story.server;
  await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 30);
  await story.backUp();
  const restore = async (...flags: readonly string[]): Promise<string> => {
    if (await session.api.findStream("ORDERS")) await session.api.deleteStream("ORDERS");
    const places = ["-r", story.server.path("repository"), "-s", server.url];
    const { code, stdout, stderr } = await runRelight(directory, ["restore", "latest", "ORDERS", ...places, ...flags]);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  assert.doesNotMatch(await restore("--dry-run"), /Unrecoverable/);
  assert.equal(await restore("--quiet"), "");

  const cut = ["--subject", "ORDERS.none"];
  assert.match(
    await restore(...cut, "--quiet"),
    /\nNot restored \(still in a backup\):\n {2}ORDERS: 30 messages .*\nUnrecoverable:\n.*\n$/s,
  );
  const summary: Summary<"restore"> = JSON.parse((await restore(...cut, "--json")).trim().split("\n").at(-1) ?? "");
  new ShippedSchemas().check("stream-restore", summary);
  const [rest] = summary.loss_report?.only_in_backup ?? [];
  assert.deepEqual([rest?.count, rest?.open], [30, true]);

  const pasted = await pasteIntoShell(directory, `${rest?.command} --yes`, {});
  assert.equal(pasted.code, 0, pasted.stdout + pasted.stderr);
  assert.match(pasted.stdout, /\nRestored:\n {2}ORDERS: 30 messages\.\nNot restored \(still in a backup\): none\n/);
  assert.equal((await session.api.streamInfo("ORDERS")).state.messages, 30);
});

it("exits with 3 while an earlier loss or a bucket's history is only in a backup, and prints a command that works", async () => {
  await using stage = await UndoStage.start({ version: "2.15" });
  const bucket = await RawBucket.create(stage.nc, "conf", { max_msgs_per_subject: 5 });
  for (const value of ["one", "two", "three"]) await bucket.putAll({ a: value, b: value });
  await stage.create("S");
  await stage.publish("S.a", "old", 30);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  await stage.publish("S.a", "new", 5);
  await stage.expect(16, "backup");
  for (const stream of ["S", "KV_conf"]) await jsRequest(stage.nc, `STREAM.DELETE.${stream}`);
  await RawBucket.create(stage.nc, "conf", { max_msgs_per_subject: 5 });

  const followHint = async (said: string, expected: RegExp): Promise<void> => {
    assert.match(said, expected);
    const [, command] = /Not restored.*?\n {4}(relight [^\n]*)/s.exec(said) ?? [];
    const pasted = await pasteIntoShell(stage.path(""), `${command} --yes`, {});
    assert.equal(pasted.code, 0, pasted.stdout + pasted.stderr);
  };
  await followHint(await stage.expect(3, "restore", "latest", "S"), /S: 30 messages are only in the backup/);
  await followHint(
    await stage.expect(3, "undo", "conf", "--yes"),
    /KV_conf: 4 earlier revisions are only in the backup/,
  );
  const counts = await Array.fromAsync(
    ["S", "KV_conf_restored"],
    async (name) => (await stage.info(name)).state.messages,
  );
  assert.deepEqual(counts, [35, 6]);
  const { alarms } = JSON.parse((await runRelight(stage.path(""), ["status", "--json", ...stage.repository])).stdout);
  const losses = alarms.flatMap(({ kind, stream }: Record<string, string>) => (kind === "history" ? stream : []));
  assert.deepEqual(losses, ["KV_conf"]);
});
