import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { jsRequest } from "../../../test/support/js-request.ts";
import { readConsumers } from "../../../test/support/read-consumers.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { RelightError } from "../../errors.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { asideStage } from "../../jetstream/set-aside-config.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

/** A cancellation is not tried again, so these failures take no time. */
const cutOff = (): Promise<never> => Promise.reject(new RelightError("CANCELLED", "the run was cut off"));

/** Runs a merge in which some calls of the API are replaced. It must not succeed. */
async function failMerge({ name, session, repository }: UndoScene, instead: Partial<JetStreamApi>): Promise<void> {
  const api = new Proxy(session.api, {
    get: (real, key: keyof JetStreamApi) => {
      const value = instead[key] ?? real[key];
      return typeof value === "function" ? value.bind(real) : value;
    },
  });
  const ended = await new UndoScene(name, { ...session, api }, repository).mergeLatest().catch((error) => ({ error }));
  assert.match("error" in ended ? String(ended.error) : "", /cut off/);
}

describe("a merge whose restore has made no consumers", () => {
  let story: RepositoryStory;
  before(async () => {
    story = await RepositoryStory.start("2.15");
  });
  after(() => story[Symbol.asyncDispose]());

  for (const accident of testedCases(["purge"], "deletion")) {
    for (const when of ["before", "after"] as const) {
      it(`MG-44: has its consumers after a ${accident}, and a second failure ${when} it deletes the leftover`, async () => {
        const name = `${accident}_${when}`;
        const { session } = story.server;
        const { api } = session;
        const scene = await new UndoScene(
          name,
          session,
          await story.init(new DiskStore(story.server.path(name))),
        ).create();
        for (const durable_name of ["retired", "work"]) await createConsumer(scene.nc, name, { durable_name });
        const old = await scene.publish(10);
        await scene.consume("work", 4);
        await scene.backUp();
        await jsRequest(scene.nc, `CONSUMER.DELETE.${name}.retired`);
        await (accident === "purge" ? purgeStream(scene.nc, name) : api.deleteStream(name));
        const consumers = async (): Promise<string[]> => (await readConsumers(scene.nc, name)).map((one) => one.name);

        await failMerge(scene, {
          updateStream: (config: StreamConfig) => (asideStage(config) ? api.updateStream(config) : cutOff()),
        });
        // A 2.15 cluster leaves the stream like this if the restore loses its client.
        for (const one of await consumers()) await jsRequest(scene.nc, `CONSUMER.DELETE.${name}.${one}`);
        let isDead = false;
        await failMerge(scene, {
          findStream: (stream) => (isDead ? cutOff() : api.findStream(stream)),
          deleteStream: async (stream) => {
            isDead = when === "after";
            if (isDead) await api.deleteStream(stream);
            await cutOff();
          },
        });
        if (when === "before")
          await assert.rejects(scene.nc.request(`${name}.a`, "", { timeout: 30_000 }), /responders/);

        mergeOf(await scene.mergeLatest());
        assert.deepEqual(await consumers(), accident === "purge" ? ["work"] : ["retired", "work"]);
        assert.deepEqual(await scene.consumeAll("work", 6), old.slice(4));
      });
    }
  }

  it(
    "MG-44: has an ephemeral consumer that was in use, although no message came during the merge",
    widens,
    async () => {
      const name = "idle";
      const { session } = story.server;
      const scene = await new UndoScene(
        name,
        session,
        await story.init(new DiskStore(story.server.path(name))),
      ).create();
      const old = await scene.publish(4);
      await scene.backUp();
      await scene.createAgain();
      await scene.publish(1);
      const config = { name: "ephemeral", inactive_threshold: 600e9, description: "mine" };
      await createConsumer(scene.nc, name, config);
      await scene.consume(config.name, 1);

      await failMerge(scene, {
        updateStream: (given: StreamConfig) => (asideStage(given) ? session.api.updateStream(given) : cutOff()),
      });
      await jsRequest(scene.nc, `CONSUMER.DELETE.${name}.${config.name}`);

      mergeOf(await scene.mergeLatest());
      assert.partialDeepStrictEqual(await jsRequest(scene.nc, `CONSUMER.INFO.${name}.${config.name}`), { config });
      assert.deepEqual(await scene.consume(config.name, 4), old);
    },
  );
});
