import assert from "node:assert/strict";
import { it } from "node:test";
import { StoryCluster } from "../../../../test/support/story-cluster.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { interimNames } from "../../../jetstream/restore-leftovers.ts";
import { Receipts } from "./receipts.ts";

it("a run learns that another has taken over its append, also while the cluster replicates that step", async () => {
  await using story = await StoryCluster.start("2.15");
  const { api } = story.session;
  await createStream(api.connection, { name: "A" }, { replicas: 3 });
  const { config, created } = await api.streamInfo("A");
  const account = await api.accountInfo();
  const open = (): Promise<Receipts> => Receipts.open(story.session, config, account, 10);
  const step = { created, at: [], originals: [] };
  let earlier = await open();
  await earlier.write({}, step);
  for (let round = 0; round < 5; round++) {
    const later = await open();
    await Promise.all([later.write({}, step), assert.rejects(earlier.write({}, step), { code: "LOCKED" })]);
    earlier = later;
  }
});

it("the first step waits until the receipt stream receives its subjects", async () => {
  await using story = await StoryCluster.start("2.15");
  const { api } = story.session;
  await createStream(api.connection, { name: "A" });
  const { config, created } = await api.streamInfo("A");
  const account = await api.accountInfo();
  const receipts = await Receipts.open(story.session, config, account, 10);
  const receiptConfig = (await api.streamInfo(interimNames.receipts("A"))).config;
  await api.updateStream({ ...receiptConfig, subjects: ["elsewhere"] });
  const writing = receipts.write({}, { created, at: [], originals: [] });
  await api.updateStream(receiptConfig);
  await writing;
  assert.equal((await api.streamInfo(receiptConfig.name)).state.messages, 1);
});
