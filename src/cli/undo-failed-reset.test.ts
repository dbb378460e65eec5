import assert from "node:assert/strict";
import { it } from "node:test";
import { ConsumerScene } from "../../test/support/consumer-stories.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

it("CU-10: offers a swap when the server cannot reset a consumer after a key rotation", async () => {
  const settings = { version: "2.15", encryptionKey: "the-first-key", jetstream: "" };
  await using server = await LocalServer.start(settings);
  await using session = await openTestSession(server.url);
  const { directory } = server;
  const store = new DiskStore(`${directory}/repository`);
  const repository = await Repository.init(store, undefined);
  const flags = ["--repository", store.address, "--server", server.url];
  const scene = await ConsumerScene.open("ROTATED", { session, repository, flags, directory, resets: true });
  const before = new Date().toISOString();
  // The server reads its settings again at each start. It converts the stream, but fails to load the consumers.
  Object.assign(settings, { encryptionKey: "the-second-key", jetstream: 'prev_key: "the-first-key"' });
  await server.restart();

  const { stderr } = await scene.relight(1, "undo", "ROTATED", "--consumer", "ship", "--at", before, "--yes");
  const [, command = ""] = /relight (undo ROTATED .*--no-append.*)/.exec(stderr) ?? assert.fail(stderr);
  assert.ok(command.includes(`--at ${before}`), command);
  const swap = await runRelight(directory, [...command.split(" "), "--yes"]);
  assert.equal(swap.code, 0, swap.stdout + swap.stderr);
  assert.deepEqual(await scene.consumeAll("ship", 10), scene.sent.slice(20));
  assert.deepEqual(await scene.texts(), scene.sent);
});
