import assert from "node:assert/strict";
import { it, mock } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { RawBucket, RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { isLong, testedCases } from "../../../test/support/tested-versions.ts";

interface Bucket {
  put(name: string, value: string): Promise<unknown>;
  delete(name: string): Promise<unknown>;
  read(): Promise<object>;
}

const buckets: Readonly<Record<string, (nc: NatsConnection) => Promise<Bucket>>> = {
  async keys(nc) {
    const bucket = await RawBucket.create(nc, "f");
    return Object.assign(bucket, { read: () => bucket.values() });
  },
  async objects(nc) {
    const store = await RawObjectStore.create(nc, "f");
    return Object.assign(store, { read: () => store.contents() });
  },
};

/**
 * Deletes 12 of 30 entries before a backup, and 13 more before one of its requests. `isBusy`: another entry is
 * overwritten before each request, so that the backup reads on. Returns false if the backup makes fewer requests.
 */
async function deleteBefore(request: number, create: (typeof buckets)[string], isBusy: boolean): Promise<boolean> {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { nc, session, directory, server } = story.server;
  const bucket = await create(nc);
  for (let name = 0; name < 30; name++) await bucket.put(`${name}`, "value");
  await story.backUp();
  const before = await bucket.read();
  let deleted = 0;
  let requests = 0;
  while (deleted < 12) await bucket.delete(`${++deleted}`);
  const send = session.api.request.bind(session.api);
  let writing: Promise<unknown> = Promise.resolve();
  const spy = mock.method(session.api, "request", async (...given: Parameters<typeof send>) => {
    writing = writing.then(async () => {
      if (++requests === request) while (deleted < 25) await bucket.delete(`${++deleted}`);
      if (isBusy) await bucket.put("0", "value");
    });
    await writing;
    return await send(...given);
  });
  const { snapshot } = await story.backUp();
  await writing;
  spy.mock.restore();
  assert.match(String(snapshot.unexpected.map(({ text }) => text)), /were deleted/, `request ${request}`);
  await story.backUp();
  await runRelight(directory, ["undo", "f", "--yes", "-r", story.store.address, "-s", server.url]);
  assert.deepEqual(await bucket.read(), before, `request ${request}`);
  return deleted === 25;
}

for (const [kind, create] of Object.entries(buckets).slice(0, isLong ? undefined : 1)) {
  for (const isBusy of testedCases([false], true)) {
    const bucket = isBusy ? "a busy bucket" : "a quiet bucket";
    it(`RP-45: a mass deletion of ${kind} in ${bucket} is undone whole, at whichever step of a backup it ends`, async () => {
      const step = (isBusy ? 6 : 1) * (isLong ? 1 : 4);
      let runs = 0;
      while (runs < 20 && (await deleteBefore(6 + runs * step, create, isBusy))) runs++;
      assert.ok(runs > 0);
    });
  }
}
