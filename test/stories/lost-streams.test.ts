import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { commandsIn } from "../../src/hints/read-hint.ts";
import type { Unexpected } from "../../src/repository/snapshots/snapshot.ts";
import { assertSameStream } from "../support/compare-streams.ts";
import { eventually } from "../support/eventually.ts";
import { publishAll } from "../support/publish.ts";
import { readStream } from "../support/read-stream.ts";
import { pasteIntoShell, runRelight } from "../support/relight-process.ts";
import type { RepositoryStory } from "../support/repository-story.ts";
import { openShop, orders, user } from "../support/shop.ts";
import { createStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";

/** Stops the server, removes a part of its store, and starts it again. */
async function loseAtRestart({ server: { server, nc } }: RepositoryStory, ...path: readonly string[]): Promise<void> {
  await server.terminate("SIGTERM");
  await rm(join(server.storeDirectory, "jetstream", ...path), { recursive: true });
  await server.launch();
  // A request is lost while the client reconnects.
  await eventually(() => nc.flush());
}

/** Runs a command for the story's repository and server. */
async function relight(story: RepositoryStory, code: number, ...args: readonly string[]): Promise<string> {
  const { directory } = story.server;
  const ended = await runRelight(directory, [...args, "-r", story.store.address]);
  assert.equal(ended.code, code, `${args.join(" ")}: ${ended.stdout}${ended.stderr}`);
  return ended.stdout;
}

/** Backs up, then forgets and prunes all that may go. Returns the commands that the backup offers. */
async function backUpAndForget(
  story: RepositoryStory,
): Promise<{ readonly text: string; readonly offers: readonly string[] }> {
  const text = await relight(story, 16, "backup", "-s", story.server.server.url);
  await story.forgetAll();
  return { text, offers: commandsIn(text).filter((command) => command.startsWith("relight undo")) };
}

async function undo({ server }: RepositoryStory, command: string): Promise<void> {
  const ended = await pasteIntoShell(server.directory, `${command} --yes`, {});
  assert.equal(ended.code, 0, ended.stdout + ended.stderr);
}

describe("a server that has lost streams", () => {
  it("a stream that is gone after a restart is reported, and its last backup stays and restores", async () => {
    await using story = await openShop("2.15");
    const { nc } = story.server;
    await publishAll(nc, [...orders(1, 20), user("alice", "green")]);
    const before = await readStream(nc, "ORDERS");
    await story.backUp();
    await loseAtRestart(story, "$G", "streams", "ORDERS");
    const { text, offers } = await backUpAndForget(story);
    assert.match(text, /^NOTE {4}ORDERS: the stream no longer exists on the server/m);
    assert.doesNotMatch(text, /KV_users:|OBJ_files:/);
    await undo(story, offers[0] ?? assert.fail(text));
    assertSameStream(before, await readStream(nc, "ORDERS"));
  });

  it(
    "a store that is empty, where programs create everything anew: all streams are named, and nothing is forgotten",
    widens,
    async () => {
      await using story = await openShop("2.15");
      const { nc, server } = story.server;
      await publishAll(nc, [...orders(1, 20), user("alice", "green")]);
      await story.backUp();
      await loseAtRestart(story);
      const lines = await relight(story, 16, "backup", "--json", "-s", server.url);
      const { unexpected } = JSON.parse(lines.trimEnd()) as { readonly unexpected: readonly Unexpected[] };
      assert.deepEqual(
        unexpected.map(({ stream }) => stream),
        ["KV_users", "OBJ_files", "ORDERS"],
      );

      await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] });
      await createStream(nc, { name: "KV_users", subjects: ["$KV.users.>"] });
      await publishAll(nc, [...orders(1, 30), user("bob", "red"), user("eve", "blue")]);
      const { text, offers } = await backUpAndForget(story);
      // Streams that were recreated in the same second share a line.
      for (const stream of ["ORDERS", "KV_users"])
        assert.match(text, new RegExp(`^NOTE {4}[\\w ]*${stream}[\\w ]*: the stream was recreated`, "m"));
      await undo(story, offers.find((command) => command.includes("ORDERS")) ?? assert.fail(text));
      assert.equal((await readStream(nc, "ORDERS")).messages.length, 50);
      await undo(story, offers.find((command) => command.includes("KV_users")) ?? assert.fail(text));
      assert.equal((await readStream(nc, "KV_users")).messages.length, 3);
      await story.restore({ streams: ["OBJ_files"] });
    },
  );
});
