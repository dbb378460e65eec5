import assert from "node:assert/strict";
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { after, before, describe, it, mock } from "node:test";
import { pasteIntoShell, type RelightRun } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { heldSnapshots } from "../repository/retention/holds.ts";

describe("an argument that can be read in two ways", () => {
  let story: RepositoryStory;
  let ids: readonly string[];
  const shell = (line: string): Promise<RelightRun> =>
    pasteIntoShell(story.server.directory, line, {
      RELIGHT_REPOSITORY: story.store.address,
      NATS_URL: story.server.server.url,
    });
  const listIds = async (): Promise<readonly string[]> => (await (await story.open()).snapshots()).map(({ id }) => id);

  /** Makes a snapshot whose ID's random part begins with these four hex digits. */
  async function backUpAs(start: string): Promise<void> {
    const { randomBytes } = crypto;
    const rigged = mock.method(crypto, "randomBytes", (size: number) =>
      size === 4 ? Buffer.concat([Buffer.from(start, "hex"), randomBytes(2)]) : randomBytes(size),
    );
    syncBuiltinESMExports();
    try {
      await story.publish("feed", 1);
      await story.backUp();
    } finally {
      rigged.mock.restore();
      syncBuiltinESMExports();
    }
  }

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
    for (const name of ["feed", "1d", "4711"]) await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
    for (const start of ["365d", "feed", "abcd", "0000"]) await backUpAs(start);
    ids = await listIds();
    assert.match(ids.join(), /-365d.*-feed.*-abcd/);
  });
  after(() => story[Symbol.asyncDispose]());

  it("is a time for a restore, and never the ID that contains it", async () => {
    for (const days of ["365d", "5d"]) {
      const { code, stderr } = await shell(`relight restore ${days} feed --as COPY`);
      assert.notEqual(code, 0);
      assert.match(stderr, /days ago/);
    }
  });

  it("deletes nothing in `forget`, whose hint works when pasted", async () => {
    for (const word of ["365d", "5d", "7D", "now", "'0 min ago'", "2999-01-01", "1d"]) {
      const { code, stderr } = await shell(`relight forget ${word}`);
      assert.equal(code, 2, stderr);
      const [command = ""] = /relight forget .*--dry-run.*/.exec(stderr) ?? assert.fail(stderr);
      assert.equal((await shell(command)).code, 0, command);
    }
    assert.match((await shell("relight forget feed")).stderr, /both a stream and an abbreviation/);
    assert.match((await shell("relight forget bcd")).stderr, /at least 4 characters/);
    assert.deepEqual(await listIds(), ids);
  });

  it("is the stream or the hold that exists in `release`, and is refused if both do", async () => {
    for (const stream of ["1d", "4711"])
      assert.match((await shell(`relight release ${stream}`)).stdout, new RegExp(`Nothing to release: ${stream} `));
    assert.equal((await shell(`relight hold abcd && relight hold ${ids[1]} && relight release abcd`)).code, 0);
    const { code, stderr } = await shell("relight release feed");
    assert.equal(code, 2);
    assert.deepEqual([...(await heldSnapshots(story.repository))], [ids[1]]);
    for (const [command] of stderr.matchAll(/relight release .*/g))
      assert.equal((await shell(command)).code, 0, command);
    assert.equal((await heldSnapshots(story.repository)).size, 0);
  });

  it("is a site after --site, unless only a snapshot can be meant", async () => {
    assert.match((await shell("relight show --site abcd")).stderr, /site "abcd" not found/);
    assert.doesNotMatch((await shell("relight show --site latest")).stderr, /site "latest"/);
  });
});
