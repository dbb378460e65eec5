import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { pasteIntoShell, summaryOf } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { exits, newHost } from "../../test/support/shard-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { forgetBackups } from "../repository/retention/forget.ts";

describe("commands on a snapshot with an expired backup", () => {
  const expiredJson = [{ account: "$G", stream: "LOGS" }];
  let story: RepositoryStory;
  let id: string;
  let at: string;

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
    const names = ["LOGS", "LEDGER"];
    for (const name of names) await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
    for (let run = 0; run < 2; run++) {
      for (const name of names) await story.publish(name, 5);
      await story.backUp();
      at ??= await story.moment();
    }
    id = (await story.repository.snapshots())[0]?.id ?? "";
    await forgetBackups(story.repository, { last: 1, streams: ["LOGS"] });
    for (const name of names) await story.server.session.api.deleteStream(name);
  });
  after(() => story[Symbol.asyncDispose]());

  const messagesOf = async (name: string): Promise<number | undefined> =>
    (await story.server.session.api.findStream(name))?.state.messages;

  it("RT-40: a restore restores the rest and exits with 3", async () => {
    const all = await exits(story, 3, `restore ${id} --json`);
    assert.deepEqual(summaryOf(all).expired_streams, expiredJson);
    assert.equal(all.stderr.match(/LOGS/g)?.length, 1);
    assert.deepEqual([await messagesOf("LEDGER"), await messagesOf("LOGS")], [5, undefined]);
  });

  it("suggests a restore that works when it is pasted", widens, async () => {
    const { stderr } = await exits(story, 1, `restore ${id} LOGS`);
    const pasted = await pasteIntoShell(
      newHost(story),
      /relight restore .*/.exec(stderr)?.[0] ?? assert.fail(stderr),
      {},
    );
    assert.equal(pasted.code, 0, pasted.stderr);
    assert.equal(await messagesOf("LOGS"), 10);
  });

  it("names the expired stream in each command that reads a snapshot", widens, async () => {
    const directory = story.server.path("exported");
    const partial = [
      `restore ${id} --dry-run --if-exists skip`,
      `restore ${at} L* --dry-run --if-exists skip`,
      `restore ${id} --shard 0/1 --if-exists skip`,
      `show ${id}`,
      `ls ${at}`,
      `diff ${id} latest`,
      `export-dir ${id} ${directory}`,
      `drill restore ${id}`,
    ];
    for (const line of partial) {
      const { stdout, stderr } = await exits(story, 3, line);
      assert.match(stderr, /has expired:\n {2}\$G\/LOGS\n/);
      assert.doesNotMatch(stdout, /LOGS/);
      assert.deepEqual(
        summaryOf(await exits(story, 3, `${line} --json`.replace(directory, `${directory}2`))).expired_streams,
        expiredJson,
        line,
      );
    }
    assert.equal((await exits(story, 3, `export ${id}`)).stdout.match(/"\$G\/LEDGER"/g)?.length, 5);
    const { url } = story.server.server;
    for (const line of [
      `cat ${id} LOGS 1`,
      `ls ${at} LOGS`,
      `diff ${id} latest LOGS`,
      `undo LOGS --at ${at} -s ${url}`,
    ])
      assert.match((await exits(story, 1, line)).stderr, /has expired\n.*hint/);
  });
});
