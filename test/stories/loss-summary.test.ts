/** The summary at the end of a restore, through the command. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { Summary } from "../../src/results/summary-json.ts";
import { pasteIntoShell, runRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { ShippedSchemas } from "../support/shipped-schemas.ts";
import { createStream } from "../support/stream-setup.ts";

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
