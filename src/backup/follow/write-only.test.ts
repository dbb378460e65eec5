import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { Following, momentOf } from "../../../test/support/following.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { findInRepository } from "../../cluster/apply/find-in-repository.ts";
import { marginMs } from "../../repository/log/change.ts";
import { listLog } from "../../repository/log/log-names.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { Accidents } from "../../restore/choose/find-accidents.ts";

describe("following with a key that cannot read messages", () => {
  it("FO-9: merges what a snapshot holds of quiet and busy streams, and leaves the rest", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    const names = ["QUIET", "BUSY"];
    for (const name of names) await createStream(server.nc, { name, subjects: [`${name}.>`] });
    const bucket = await RawBucket.create(server.nc, "B");
    const writeOnly = await story.openWriteOnly();
    await using following = await Following.start(writeOnly, server.session);
    for (const value of ["one", "two"]) await bucket.put("k", value).then(() => following.caughtUp("KV_B"));
    const overwritten = new Date(await story.moment());
    await bucket.put("k", "three");
    await following.caughtUp("KV_B");
    for (const name of names) await story.publish(name, 100);
    for (const name of names) await following.caughtUp(name);
    const at = new Date(await story.moment());
    let isBusy = true;
    const busy = (async () => {
      for (; isBusy; await sleep(20)) await story.publish("BUSY", 20);
    })();
    await sleep(marginMs + 1_000);
    const { snapshot } = await following.snapshot();
    for (let step = 0; step < 2; step++) await mergeLog(writeOnly, snapshot, { keepMs: 0 });
    isBusy = false;
    await busy;

    const merged = (await listLog(story.store)).objects.filter(({ isMerged }) => isMerged);
    const changes = (await Array.fromAsync(merged, (one) => repository.log.changesIn(one))).flat();
    assert.deepEqual(new Set(changes.flatMap(({ stream, heldBy }) => (heldBy ? stream : []))), new Set(names));
    for (const name of names) assert.equal((await momentOf(repository, name, at)).messages.length, 100);
    assert.deepEqual((await momentOf(repository, "KV_B", overwritten)).messages, ["2 $KV.B.k two"]);
    assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
  });

  for (const kind of testedCases(["purged"], "created-anew")) {
    it(`FO-3: undo and a recovery find the followed messages of a stream that was ${kind}`, async () => {
      await using story = await RepositoryStory.start("2.15");
      const { repository, server } = story;
      const config = { name: "S", subjects: ["S.>"] };
      await createStream(server.nc, config);
      await story.publish("S", 10);
      await using following = await Following.start(await story.openWriteOnly(), server.session);
      await following.snapshot();
      await story.publish("S", 90);
      await following.caughtUp("S");
      if (kind === "purged") await purgeStream(server.nc, "S", {});
      else await server.session.api.deleteStream("S").then(() => createStream(server.nc, config));
      await following.interrupted("S");
      await following.snapshot();
      await story.publish("S", 5);
      await following.caughtUp("S");

      const accidents = await (await Accidents.open(repository, server.session)).all().then(({ streams }) => streams);
      assert.deepEqual(
        accidents.map((one) => [one.kind, one.messages]),
        [[kind, 100]],
      );
      const { backups } = await findInRepository(repository);
      assert.deepEqual(
        backups.map(({ backup }) => backup.messages),
        kind === "purged" ? [5] : [5, 100],
      );
      await story.restore({ at: new Date(accidents[0]?.backup ?? "") }, { ifExists: "merge", repository });
      assert.equal((await server.session.api.streamInfo("S")).state.messages, 105);
      assert.deepEqual(
        await (await Accidents.open(repository, server.session)).all().then(({ streams }) => streams),
        [],
      );
    });
  }
});
