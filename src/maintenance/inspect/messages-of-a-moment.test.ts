import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { publishAll } from "../../../test/support/publish.ts";
import type { RepositoryStory } from "../../../test/support/repository-story.ts";
import { objectBytes, objectName, openShop, orders, user } from "../../../test/support/shop.ts";
import { deleteMessage } from "../../../test/support/stream-setup.ts";
import {
  type ArchivedMessage,
  copiedMessages,
  type MessageSource,
  type ReadOptions,
} from "../../archive/read/message-source.ts";
import { readMessages } from "../../archive/read/read-messages.ts";
import { findValue, objectContent, type WantedValue } from "../../archive/read/stored-value.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { isRelightError } from "../../errors.ts";
import { exportStream } from "../../source/export-stream.ts";
import { RepositorySource, streamSource } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";

async function all<Part>(parts: AsyncIterable<Part>): Promise<readonly Part[]> {
  const found: Part[] = [];
  for await (const part of parts) found.push(part);
  return found;
}

const flat = async (messages: AsyncIterable<readonly ArchivedMessage[]>): Promise<readonly ArchivedMessage[]> =>
  (await all(messages)).flat();

async function stateOf({ repository }: RepositoryStory, stream: string, snapshot: string) {
  const [state] = await selectStreams(repository, { snapshot, streams: [stream] });
  return state ?? assert.fail(`there is no ${stream}`);
}

const textOf = async (source: MessageSource, wanted: WantedValue): Promise<string> =>
  Buffer.from((await findValue(source, wanted)).payload).toString();

describe("messages that are read from a repository", () => {
  for (const version of ["2.10", "2.15"]) {
    it(`match a restore to the same moment, on ${version}`, async () => {
      await using story = await openShop(version);
      const { nc } = story.server;
      await publishAll(nc, [...orders(1, 20), user("alice", "green"), user("bob", "red")]);
      const { id: snapshot } = (await story.backUp()).snapshot;
      await publishAll(nc, orders(21, 10));
      const between = await story.moment();
      await publishAll(nc, [...orders(31, 10), user("alice", "blue"), user("7", "seven")]);
      await publishAll(nc, [{ subject: "$KV.users.bob", headers: [["KV-Operation", "DEL"]] }]);
      await deleteMessage(nc, "ORDERS", 5, true);
      await story.backUp();

      const selections: readonly ReadOptions["select"][] = [
        {},
        { firstSequence: 4, lastSequence: 33, subjects: ["orders.eu"] },
        { headers: [{ name: "Order", value: "7" }] },
      ];
      for (const [index, moment] of ["latest", snapshot, between].entries()) {
        const state = await stateOf(story, "ORDERS", moment);
        const directory = story.server.path(`export-${index}`);
        await exportStream(new RepositorySource(story.repository, state), directory);
        const [stored] = await readBackup(directory);
        for (const select of selections) {
          const found = await flat(copiedMessages((await streamSource(story.repository, state)).read, { select }));
          assert.deepEqual(found, await flat(readMessages(stored ?? assert.fail(), { select })));
        }
        const found = await flat(copiedMessages((await streamSource(story.repository, state)).read));
        assert.equal(found.length, [39, 20, 30][index]);
      }

      const users = await streamSource(story.repository, await stateOf(story, "KV_users", "latest"));
      const earlier = await streamSource(story.repository, await stateOf(story, "KV_users", between));
      assert.equal(await textOf(users, { name: "alice" }), "blue");
      assert.equal(await textOf(users, { name: "7" }), "seven");
      assert.equal(await textOf(users, { sequence: 1 }), "green");
      assert.equal(await textOf(earlier, { name: "alice" }), "green");
      assert.equal(await textOf(earlier, { name: "bob" }), "red");
      for (const name of ["bob", "carol"]) {
        await assert.rejects(findValue(users, { name }), (error) => isRelightError(error, "MESSAGE_NOT_FOUND"));
      }
      const files = await streamSource(story.repository, await stateOf(story, "OBJ_files", "latest"));
      const description = await findValue(files, { name: objectName });
      assert.deepEqual(Buffer.concat(await all(objectContent(files, description))), objectBytes);
    });
  }
});
