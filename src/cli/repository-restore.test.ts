import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { publishAll } from "../../test/support/publish.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { openShop, orders } from "../../test/support/shop.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";

describe("relight restore takes only the messages that are wanted", () => {
  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`up to a sequence, of some subjects, as of a time and with other settings, on nats-server ${version}`, async () => {
      await using story = await openShop(version);
      const { nc, server } = story.server;
      await publishAll(nc, orders(1, 20));
      await story.backUp();
      await publishAll(nc, orders(21, 10));
      const moment = await story.moment();
      await publishAll(nc, orders(31, 10));
      await story.backUp();
      const restored = async (name: string, ...flags: readonly string[]): Promise<readonly number[]> => {
        const place = ["-r", story.store.address, "-s", server.url, "--as", name];
        const ended = await runRelight(story.server.directory, ["restore", "latest", "ORDERS", ...place, ...flags]);
        assert.equal(ended.code, 0, ended.stdout + ended.stderr);
        const { messages } = await readStream(nc, name);
        return Array.from({ length: messages.length }, (_, index) => messages.sequenceAt(index));
      };
      const odd = (last: number): readonly number[] => Array.from({ length: last / 2 }, (_, index) => 2 * index + 1);
      // Every other order is about Europe.
      assert.deepEqual(await restored("SOME", "--last-seq", "24", "--subject", "orders.eu"), odd(24));
      assert.deepEqual(await restored("THEN", "--at", moment, "--subject", "*.eu"), odd(30));
      const config = story.server.path("config.json");
      await writeFile(config, JSON.stringify({ name: "ORDERS", subjects: ["other.>"], max_msgs: 5 }));
      assert.deepEqual(await restored("FEWER", "--config", config, "--last-seq", "35"), [31, 32, 33, 34, 35]);
    });
  }
});
