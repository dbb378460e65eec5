/** Follows "Failing back" in docs/sites.md, as it stands. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { RawBucket } from "../support/bucket-clients.ts";
import { commandsBelow } from "../support/commands-below.ts";
import { jsRequest } from "../support/js-request.ts";
import { answer, fetchAvailable, fetchMessages } from "../support/pull.ts";
import { numbered, read, SharedRepository, withConnection, write } from "../support/sites.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedCases } from "../support/tested-versions.ts";
import { idsOf, later, named, real } from "../support/two-sites/fail-over.ts";

const addConsumer = (nc: NatsConnection, stream: string, name: string): Promise<unknown> =>
  jsRequest(nc, `CONSUMER.CREATE.${stream}.${name}`, {
    stream_name: stream,
    config: { durable_name: name, ack_policy: "explicit" },
  });

const finish = async (nc: NatsConnection, stream: string, consumer: string, count: number): Promise<unknown> =>
  await answer(nc, await fetchMessages(nc, stream, consumer, count), "+ACK");

describe("the recipe for a fail-back", () => {
  for (const before of testedCases(["a claim"], "a move", "no backup of the old servers")) {
    it(`ST-28: gives the old servers all that has changed on the new ones, after ${before}`, async () => {
      await using shared = await SharedRepository.start();
      const east = await shared.place("east");
      const west = await shared.place("west");
      await write(east.url, real);
      await withConnection(east.url, async (nc) => {
        await (await RawBucket.create(nc, "conf")).putAll({ kept: "east", changed: "east", deleted: "east" });
        await createStream(nc, { name: "JOBS", subjects: ["JOBS"], retention: "workqueue" });
        await write(east.url, numbered("job", 3), "JOBS");
        await addConsumer(nc, "JOBS", "worker");
        await addConsumer(nc, "ORDERS", "billing");
        await finish(nc, "ORDERS", "billing", 10);
      });
      await shared.backUp(east, named);
      await write(east.url, ["in no backup"]);
      await east.restart();

      await shared.ends(0, west, `restore latest ${named}`);
      if (before === "a move") await shared.ends(0, west, "site move prod");
      await write(west.url, later);
      await shared.backUp(west, named);
      if (before === "a claim") assert.equal(await shared.backUp(east, named), "east claims prod");
      await write(west.url, ["new"], "EVENTS");
      await withConnection(west.url, async (nc) => {
        const bucket = new RawBucket(nc, "KV_conf");
        await bucket.putAll({ changed: "west", added: "west" });
        await bucket.delete("deleted");
        await finish(nc, "JOBS", "worker", 2);
        await finish(nc, "ORDERS", "billing", 13);
        await addConsumer(nc, "EVENTS", "audit");
      });
      const snapshots = await idsOf(shared);

      const [recipe = ""] = commandsBelow("sites.md", "Failing back");
      for (const [at, line] of recipe.trim().split("\n").entries()) {
        const words = line.replace("nats://east:4222", east.url).replace("nats://west:4222", west.url);
        const yes = words.startsWith("relight backup") ? "" : " --yes";
        const code = at === 0 && before === "a claim" ? 16 : 0;
        const said = await shared.ends(code, undefined, words.replace("relight ", "") + yes);
        // West has given the sequence of east's last message to another one.
        if (words.startsWith("relight restore")) assert.match(said, /ORDERS: 1 message from the replaced stream/);
      }

      assert.deepEqual(await read(east.url), [...real, ...later]);
      await withConnection(east.url, async (nc) => {
        assert.deepEqual(await new RawBucket(nc, "KV_conf").values(), { kept: "east", changed: "west", added: "west" });
        const pending = async (stream: string, consumer: string): Promise<readonly string[]> =>
          (await fetchAvailable(nc, stream, consumer, 100)).map(({ payload }) => Buffer.from(payload).toString());
        assert.deepEqual(await pending("ORDERS", "billing"), ["real 24", "real 25"]);
        assert.deepEqual(await pending("JOBS", "worker"), ["job 3"]);
        assert.deepEqual(await pending("EVENTS", "audit"), ["new"]);
      });
      const after = await shared.json<"snapshots">(undefined, "snapshots");
      const kept = after.snapshots.filter(({ set_aside }) => !set_aside).map(({ id }) => id);
      assert.deepEqual(
        snapshots.filter((id) => !kept.includes(id)),
        [],
      );
      assert.deepEqual(await shared.stored("prod"), [...real, ...later]);
      await shared.ends(0, undefined, "status");
    });
  }
});
