import assert from "node:assert/strict";
import { it } from "node:test";
import { runUntil } from "../../test/support/accidents/run-until.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, removeTemporaryStreams } from "../../test/support/stream-setup.ts";
import { testedCases } from "../../test/support/tested-versions.ts";
import { withoutAside } from "../jetstream/set-aside-config.ts";

it("RN-2: a killed restore keeps the moment that its words meant", { skip: process.platform === "win32" }, async () => {
  // By its name the server is the same one behind the proxy.
  await using story = await RepositoryStory.start("2.15", { encrypted: false, name: "n1" });
  const { nc, session, directory, server } = story.server;
  const moments = (text: string): unknown => text.match(/^"now" is .* UTC/gm) ?? assert.fail(text);
  for (const [name, ...moment] of testedCases<readonly [string, ...string[]]>(
    [["A", "now", "A"]],
    ["B", "latest", "B", "--before", "now"],
  )) {
    await createStream(nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, 10);
    await story.backUp();
    const words = [
      "restore",
      ...moment,
      "--if-exists",
      "replace",
      "--safety-dir",
      directory,
      "-r",
      story.store.address,
    ];
    const first = await runUntil(
      { after: "delete", requests: 0, isSent: false },
      { home: directory, words, port: server.port },
      (port) => `nats://127.0.0.1:${port}`,
    );
    assert.equal(first.killedAt, `$JS.API.STREAM.DELETE.${name}`);
    // The killed replacement has left the stream blocked, and a temporary one that holds its subjects.
    await removeTemporaryStreams(session.api.connection);
    await session.api.updateStream(withoutAside((await session.api.streamInfo(name)).config));
    await story.publish(name, 3);
    await story.backUp();

    const again = await startRelight(directory, [...words, "-s", server.url]).ended;
    assert.equal(again.code, 0, again.stderr);
    assert.deepEqual(moments(again.stderr), moments(first.stderr));
    assert.equal((await session.api.streamInfo(name)).state.messages, 10);
  }
});
