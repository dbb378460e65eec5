import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { releaseStream } from "../../src/maintenance/release/release-stream.ts";
import { ConsumerScene } from "../support/consumer-stories.ts";
import { eventually } from "../support/eventually.ts";
import { runRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { testedCases, widens } from "../support/tested-versions.ts";

/**
 * A backup has 30 messages, of which "ship" has done 20. Ten more come, "ship" does all 40, and a power cut takes the
 * stream back to so many messages. Servers from 2.14 on would reset the consumer.
 */
async function afterPowerCut(story: RepositoryStory, left: 0 | 30): Promise<ConsumerScene> {
  const { server, repository, store } = story;
  const flags = ["--repository", store.address, "--server", server.server.url];
  const stage = { session: server.session, repository, flags, directory: server.directory, resets: false };
  const scene = await ConsumerScene.open("ORDERS", stage);
  const messages = join(server.server.storeDirectory, "jetstream/$G/streams/ORDERS/msgs");
  const copy = server.path("copy");
  const whileDown = async (change: () => Promise<void>): Promise<void> => {
    await server.server.terminate("SIGTERM");
    await change();
    await server.server.launch();
    // A request that is sent before the client has reconnected would wait for its timeout.
    await eventually(() => server.nc.rtt());
  };
  if (left > 0) await whileDown(() => cp(messages, copy, { recursive: true }));
  await scene.publish(10);
  await scene.consume("ship", 20);
  await whileDown(async () => {
    await rm(messages, { recursive: true });
    if (left > 0) await cp(copy, messages, { recursive: true });
  });
  return scene;
}

for (const version of testedCases(["2.12"], "2.10")) {
  describe(`a consumer that a power cut has left ahead of its stream, on ${version}`, () => {
    it("CU-05: is reported, also when publishers have passed it, until an undo gives it what it has skipped", async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      const scene = await afterPowerCut(story, 30);
      await scene.send(4);
      assert.match((await scene.relight(16, "backup")).stdout, /"ship" is ahead[\s\S]*relight undo '\$G\/ORDERS'/);
      await scene.relight(0, "drill", "restore", "latest");
      await scene.send(9);
      assert.deepEqual(await scene.consumeAll("ship", 3), scene.sent.slice(40));
      assert.match(
        (await scene.relight(16, "backup")).stdout,
        /"ship" was ahead of the stream's last sequence and skipped/,
      );
      assert.match(
        (await scene.relight(1, "undo", "ORDERS", "--append", "--yes")).stderr,
        /consumer "ship" would skip messages, because an append cannot rewind/,
      );
      await scene.relight(0, "undo", "ORDERS", "--yes");
      // No backup has seen it acknowledge 21 to 30.
      assert.deepEqual((await scene.consumeAll("ship", 20)).toSorted(), scene.sent.slice(20, 40).toSorted());
      await scene.assertUntouched();
    });

    it("CU-06: gets all newer messages with the undo of the stream's loss", async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      const scene = await afterPowerCut(story, 0);
      await scene.send(4);
      await scene.relight(16, "backup");
      await scene.send(2);
      const { stdout } = await scene.relight(0, "restore", "latest", "--if-exists", "merge", "--yes");
      assert.match(stdout, /will receive .*up to 16 duplicates.*Done in.*will resume at sequence 21\./s);
      assert.deepEqual(await scene.consumeAll("ship", 16), scene.sent.slice(20));
      await scene.assertUntouched();
    });

    it("CU-12: keeps its position if no backup saw it ahead, until the suggested command is run", async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      const scene = await afterPowerCut(story, 0);
      await scene.send(43);
      assert.deepEqual(await scene.consumeAll("ship", 3), scene.sent.slice(70));
      await scene.relight(16, "backup");
      const { stdout } = await scene.relight(0, "undo", "ORDERS", "--yes");
      assert.deepEqual(await scene.consumeAll("ship", 10), scene.sent.slice(20, 30));
      const [, command = ""] =
        /note: consumer "ship" may have skipped .* from sequence 31 on.*: relight (undo .*)/.exec(stdout) ?? [];
      const words = command.replaceAll("'", "").split(" ");
      const replay = await runRelight(story.server.directory, [...words, "--yes"]);
      assert.match(replay.stdout, /will receive 53 duplicates/, replay.stderr);
      assert.deepEqual(await scene.consumeAll("ship", 53), scene.sent.slice(20));
      await scene.assertUntouched();
    });

    it("CU-05: is no longer reported after a release, unless it is still ahead", widens, async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      const scene = await afterPowerCut(story, 30);
      const codes = async (): Promise<string[]> => (await story.backUp()).snapshot.unexpected.map(({ code }) => code);
      assert.deepEqual(await codes(), ["consumer-ahead"]);
      await releaseStream(story.repository, "ORDERS", { tool: "test" });
      assert.deepEqual(await codes(), ["consumer-ahead"]);
      await scene.send(11);
      assert.deepEqual(await codes(), ["consumer-ahead"]);
      await releaseStream(story.repository, "ORDERS", { tool: "test" });
      assert.deepEqual(await codes(), []);
    });
  });
}
