import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { findMissingSnapshots } from "../../src/repository/reports/missing-snapshots.ts";
import { verifyRepository } from "../../src/repository/verify/verify-repository.ts";
import { buildReleased, firstRelease, hasCommit } from "../support/build-released.ts";
import { assertSameStream } from "../support/compare-streams.ts";
import { fillStream } from "../support/fill.ts";
import { Following } from "../support/following.ts";
import { assertRestores, cutIntoSegments, lastBackup, pagesIn } from "../support/grown-repository.ts";
import { readStream } from "../support/read-stream.ts";
import { type RelightRun, runRelightOf, startRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { addStreams, backUpShards, shardsOf } from "../support/shard-story.ts";
import { addStream } from "../support/site/fill-site.ts";
import { commandsIn } from "../support/site/site-commands.ts";
import { TestSite } from "../support/site/test-site.ts";
import { SharedRepository, write } from "../support/sites.ts";
import { createStream } from "../support/stream-setup.ts";
import { isLong } from "../support/tested-versions.ts";

const skip = !(await hasCommit(firstRelease)) && `this clone does not have the commit ${firstRelease}`;
let program: string;

const runReleased = (home: string, args: readonly string[]): Promise<RelightRun> =>
  isLong ? startRelight(home, args, program).ended : runRelightOf(join(program, "..", ".."), home, args);

/** Runs the released version on the story's repository. */
function released(story: RepositoryStory, ...words: readonly string[]): Promise<RelightRun> {
  const server = ["backup", "restore"].includes(words[0] ?? "") ? ["-s", story.server.server.url] : [];
  return runReleased(story.server.directory, [...words, "-r", story.store.address, ...server]);
}

async function succeeds(story: RepositoryStory, ...words: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await released(story, ...words);
  assert.equal(code, 0, `${words.join(" ")}: ${stdout}${stderr}`);
}

/** Lets the released version delete all that it will, and checks that it has deleted nothing needed. */
async function thinOut(story: RepositoryStory, { leavesNoEvidence = false } = {}): Promise<void> {
  await succeeds(story, "forget", "--keep-last", "1");
  for (let step = 0; step < 2; step++) await succeeds(story, "prune", "--grace", "0s");
  const repository = await story.open();
  // Without a backup of its own since, nothing tells its `forget` from a deletion by hand.
  if (leavesNoEvidence) await repository.witness.accept((await findMissingSnapshots(repository)).missing);
  assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
}

let seed = 0;

async function grow(story: RepositoryStory, streams: readonly string[]): Promise<void> {
  for (const name of streams) {
    const batch = { messages: 4, size: 10_000, kind: "random", subjects: [`${name}.new`], seed: ++seed } as const;
    await fillStream(story.server.nc, name, batch);
  }
}

describe("the released version", { skip }, () => {
  let directory: string;
  before(async () => {
    directory = await mkdtemp(join(tmpdir(), "relight-released-"));
    program = await buildReleased(firstRelease, directory);
  });
  after(() => rm(directory, { recursive: true, force: true }));

  it("RP-96: continues and restores merged segments, keeps index pages, and refuses to read them", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session } = story.server;
    const streams = ["SHORT", "LONG"];
    for (const name of streams) await createStream(nc, { name, subjects: [`${name}.>`] });
    await fillStream(nc, "LONG", { messages: 110, size: 10_000, kind: "json", subjects: ["LONG.old"] });
    await succeeds(story, "backup");
    await cutIntoSegments(story.repository, "LONG");
    for (let run = 0; run < 10; run++) {
      await grow(story, streams);
      assert.deepEqual((await story.backUp()).snapshot.unexpected, []);
    }
    const short = await lastBackup(story.repository, "SHORT");
    const long = await lastBackup(story.repository, "LONG");
    assert.deepEqual([short.record.segments.length, pagesIn(long.record).length], [3, 2]);
    const packs = (await story.repository.packs()).length;
    await thinOut(story, { leavesNoEvidence: true });
    assert.ok((await story.repository.packs()).length < packs / 2);

    const stored = await readStream(nc, "LONG");
    await grow(story, streams);
    const backup = await released(story, "backup");
    assert.match(backup.stdout + backup.stderr, /LONG.*Upgrade Relight/);
    assert.notEqual(backup.code, 0);
    assert.deepEqual((await lastBackup(story.repository, "LONG")).entry.record, long.entry.record);
    await thinOut(story);
    await assertRestores(story, stored, { streams: ["LONG"] }, await story.open());

    const refused = await released(story, "restore", "latest", "LONG", "--as", "COPY");
    assert.match(refused.stdout + refused.stderr, /Upgrade Relight/);
    await assert.rejects(session.api.streamInfo("COPY"), { code: "STREAM_NOT_FOUND" });
    const before = await readStream(nc, "SHORT");
    await session.api.deleteStream("SHORT");
    await succeeds(story, "restore", "latest", "SHORT");
    assertSameStream(before, await readStream(nc, "SHORT"));

    // Its report calls the records with pages damaged, which must not make this version lose anything.
    assert.notEqual((await released(story, "verify")).code, 0);
    const { results } = await story.backUp(await story.open());
    assert.ok(results.every((one) => "how" in one && one.how !== "whole"));
    for (const name of streams) await assertRestores(story, await readStream(nc, name), { streams: [name] });
  });

  it("FO-12: leaves the log alone, and its backups are a base for it", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S.>"] });
    await story.publish("S", 10);
    await succeeds(story, "backup");
    await using following = await Following.start(story.repository, session);
    await story.publish("S", 10);
    await following.caughtUp("S");
    await succeeds(story, "backup");
    await story.publish("S", 10);
    await following.caughtUp("S");
    await following.stop();
    const log = await story.store.list("logs/");
    await thinOut(story);
    await succeeds(story, "verify", "--read-data");
    assert.deepEqual(await story.store.list("logs/"), log);
    await assertRestores(story, await readStream(nc, "S"), {}, await story.open());
  });

  it("SR-8: continues and thins out a backup of all accounts, and leaves its JWTs", async () => {
    await using site = await TestSite.start({ accounts: ["APP"] });
    await addStream(site, "APP/S", 3);
    const relight = await commandsIn(site);
    await relight(0, "backup", site.flags);
    const backUp = ["backup", "-s", site.url, "--creds", await site.credsFile("APP")];
    const prune = ["prune", "--grace", "0s"];
    for (const words of [backUp, ["forget", "--keep-last", "1"], prune, prune, ["verify", "--read-data"]]) {
      const run = await runReleased(site.directory, [...words, "-r", `${site.directory}/repository`]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      if (words === backUp) assert.match(run.stdout, /1 stream, 1 unchanged/);
    }
    await relight(0, prune);
    assert.equal((await relight(0, "show", "latest", "--account-jwt", "APP")).stdout.trim(), site.account("APP").jwt);
  });

  it("ST-8: makes snapshots that go to the site which continues them, and deletes nothing of another site", async () => {
    await using shared = await SharedRepository.start();
    const prod = await shared.place();
    const staging = await shared.place();
    const old = async (...words: readonly string[]): Promise<void> => {
      const run = await runReleased(shared.directory, [...words, "-r", shared.address]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
    };
    await write(prod.url, ["real"]);
    await write(staging.url, ["TEST"]);
    await old("backup", "-s", prod.url);
    assert.equal(await shared.backUp(staging), "new site-2");
    assert.equal(await shared.backUp(prod), "site-1");
    await old("forget", "--keep-last", "1");
    for (let step = 0; step < 2; step++) await old("prune", "--grace", "0s");
    await old("verify", "--read-data");
    assert.deepEqual([await shared.stored("site-1"), await shared.stored("site-2")], [["real"], ["TEST"]]);
  });

  it("SH-8: refuses a repository with shards, changes nothing, and works again when they are gone", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const names = await addStreams(story, 6);
    await succeeds(story, "backup");
    for (let round = 0; round < 2; round++) await backUpShards(story, shardsOf(3));
    const lasting = async () =>
      (await story.store.list("")).map(({ name }) => name).filter((name) => !/pending-/.test(name));
    const before = await lasting();
    for (const words of ["forget --keep-last 1", "prune --grace 0s", "backup", "restore latest --dry-run"]) {
      const { code, stdout, stderr } = await released(story, ...words.split(" "));
      assert.notEqual(code, 0, words);
      assert.match(stdout + stderr, /a snapshot of a shard. Upgrade Relight/, words);
    }
    assert.deepEqual(await lasting(), before);
    await story.backUp();
    await story.forgetAll();
    await succeeds(story, "backup");
    await thinOut(story);
    for (const name of names) await assertRestores(story, await readStream(story.server.nc, name), { streams: [name] });
  });
});
