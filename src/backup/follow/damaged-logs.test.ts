import assert from "node:assert/strict";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { Following, momentOf, stateOf } from "../../../test/support/following.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { RepositorySource } from "../../source/repository-source.ts";

describe("a log that lacks something", () => {
  it("FO-7: a reader is exact, warns or fails, and verify names the object", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await using following = await Following.start(story.repository, story.server.session);
    for (let round = 0; round < 3; round++) {
      await story.publish("S", 10);
      await following.caughtUp("S");
    }
    await following.stop();
    const whole = await momentOf(story.repository, "S");
    const paths = (await story.store.list("logs/")).map(({ name }) => join(story.store.address, name));
    const path = paths[1] as string;
    const bytes = await readFile(path);
    const flipped = (at: number): Uint8Array => bytes.with(at, (bytes.at(at) as number) ^ 1);
    const faults = [0, 50, -1, -3, -10, -400].map(flipped);
    for (const fault of [
      ...faults,
      flipped(400),
      bytes.subarray(0, -1),
      Buffer.alloc(0),
      await readFile(paths[0] as string),
      undefined,
    ]) {
      await (fault ? writeFile(path, fault) : rm(path));
      const repository = await story.open();
      const { damages } = await verifyRepository(repository, { share: 1 });
      assert.deepEqual(
        damages.map(({ object }) => object.slice(0, 5)),
        ["logs/"],
      );
      await momentOf(repository, "S").then(
        ({ messages, warnings }) => {
          assert.deepEqual(messages, whole.messages.slice(0, messages.length));
          assert.match(warnings.join(), /continuous backup .*, but its data after .* is missing/);
        },
        (error) => assert.equal(error.code, "REPOSITORY_DAMAGED"),
      );
    }
    await rm(paths[0] as string);
    const [damage] = (await verifyRepository(await story.open())).damages;
    assert.match(damage?.text ?? "", /\$G\/S: continuous backup ran until .* but its data after .* is missing/);
    await story.backUp();
    assert.deepEqual(await momentOf(await story.open(), "S"), whole);
  });

  it("FO-7: verify misses the newest objects of a follower that was stopped, until a backup has their messages", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await using following = await Following.start(story.repository, story.server.session);
    for (let round = 0; round < 2; round++) {
      await story.publish("S", 10);
      await following.caughtUp("S");
    }
    await following.stop();
    const found = async (): Promise<string> =>
      (await verifyRepository(await story.open())).damages.map(({ text }) => text).join("\n");
    assert.equal(await found(), "");
    for (const { name } of (await story.store.list("logs/")).toReversed()) {
      await story.store.delete(name);
      assert.match(
        await found(),
        /^\$G\/S: continuous backup reached sequence 20, but its data after sequence 1?\d is missing$/,
      );
    }
    await story.backUp();
    assert.equal(await found(), "");
  });

  it("FO-7: a restore into a time at which the follower could not reach the server says so", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    const bucket = await RawBucket.create(server.nc, "B");
    const far = await server.through({}, "2s");
    await using following = await Following.start(repository, far.session);
    await bucket.put("k", "followed");
    await following.caughtUp("KV_B");
    far.proxy.stall();
    await sleep(1_000);
    await bucket.put("k", "meanwhile");
    const at = new Date(await story.moment());
    await sleep(11_000);
    await bucket.put("k", "last");
    far.proxy.resume();
    await following.caughtUp("KV_B");
    const source = new RepositorySource(repository, await stateOf(repository, "KV_B", at));
    assert.match((await source.describe()).warnings?.join() ?? "", /continuous backup has a gap/);
  });

  it("FO-7: a moment between two followers says that it is in a gap", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    const bucket = await RawBucket.create(server.nc, "B");
    await using first = await Following.start(repository, server.session);
    await bucket.put("k", "followed");
    await first.caughtUp("KV_B");
    await first.stop();
    await bucket.put("k", "unseen");
    const at = new Date(await story.moment());
    await bucket.put("k", "last");
    await using _second = await Following.start(repository, server.session);
    const { messages, warnings } = await momentOf(repository, "KV_B", at);
    assert.deepEqual(messages, ["1 $KV.B.k followed"]);
    assert.match(warnings.join("\n"), /continuous backup has a gap.*\nup to 1 message may be missing/);
  });
});
