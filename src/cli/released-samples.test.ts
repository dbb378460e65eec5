import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { cp, readFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { lastBackup, pagesIn } from "../../test/support/grown-repository.ts";
import { inRepository } from "../../test/support/kills/jobs.ts";
import { judgeTask } from "../../test/support/kills/judge-task.ts";
import { layOutStage } from "../../test/support/kills/saved-stage.ts";
import { StageHost } from "../../test/support/kills/stage-host.ts";
import { publishOne } from "../../test/support/publish.ts";
import {
  readSampleStream,
  releasedSample,
  type SampleSnapshots,
  type SampleStream,
} from "../../test/support/released-samples.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { packBytes, pruneTwice } from "../../test/support/shared-packs-story.ts";
import { sketchRequest, three } from "../../test/support/sketch-situation.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { readLedgerFile } from "../cluster/ledger/ledger-file.ts";
import { planCluster } from "../cluster/plan/plan-cluster.ts";
import { mergeLedger } from "../cluster/state/merge-ledger.ts";
import { openRepository } from "../library/index.ts";
import { Repository } from "../repository/repository.ts";
import { forgetBackups } from "../repository/retention/forget.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

/** `knowsSites`: the repository has noted its servers, so the test's server becomes a second site. */
function itReadsSamples(directory: string, { knowsSites }: { readonly knowsSites: boolean }): void {
  const samplePath = (name: string): string => releasedSample(directory + name);
  const readJson = async <Value>(name: string): Promise<Value> => JSON.parse(await readFile(samplePath(name), "utf8"));

  it("a repository opens, verifies, restores every snapshot, and takes another backup", async () => {
    await using story = await StoryServer.start("2.14");
    const { nc, session } = story;
    const server = { server: story.server.url, context: false } as const;
    const expected = await readJson<SampleSnapshots>("repository.json");
    const [held = "", beforePurge = "", purged = "", last = ""] = Object.keys(expected);
    await cp(samplePath("repository"), story.path("copy"), { recursive: true });
    const identity = (await readFile(samplePath("repository.key"), "utf8")).trim();
    const repository = await openRepository(story.path("copy"), { identities: [identity] });
    const assertRestores = async (at: string, streams: SampleSnapshots[string] = {}): Promise<void> => {
      for (const name of Object.keys(streams)) await session.api.deleteStream(name).catch(() => {});
      await repository.restore(server, { at });
      assert.equal(Object.keys(streams).length, 5);
      for (const [name, stream] of Object.entries(streams)) {
        assert.deepEqual(await readSampleStream(nc, name), stream, `${name} of ${at}`);
      }
    };
    const snapshots = async (): Promise<readonly string[]> => (await repository.snapshots()).map(({ id }) => id);
    assert.deepEqual(await snapshots(), Object.keys(expected));
    assert.deepEqual(await repository.verify({ readData: true }), []);
    for (const [id, streams] of Object.entries(expected)) await assertRestores(id === last ? "latest" : id, streams);

    await publishOne(nc, { subject: "$KV.app.k0", payload: "new" });
    await publishOne(nc, { subject: "orders.k0", payload: "new" });
    const now: Record<string, SampleStream> = {};
    for (const name of Object.keys(expected[last] ?? {})) now[name] = await readSampleStream(nc, name);
    const added = await repository.backup(server);
    assert.deepEqual(added.unexpected, []);
    await repository.forget({ last: 1 });
    const kept = await snapshots();
    assert.ok(kept.includes(held) && kept.includes(added.snapshot) && !kept.includes(purged), kept.join(" "));
    assert.equal(kept.includes(last), knowsSites);
    assert.equal(globSync(story.path("copy/site-2/snapshots/*")).length, knowsSites ? 1 : 0);
    assert.deepEqual(await repository.verify({ readData: true }), []);
    await assertRestores("latest", now);
    await assertRestores(beforePurge, expected[beforePurge]);
  });

  it("a repository with logs, shards, site records and index pages verifies, and brings its site back", async () => {
    await using sample = await layOutStage(samplePath("site-repository.json.gz"));
    const { stage, task } = sample;
    const repository = await Repository.open(new DiskStore(stage.path("repository")), {});
    assert.notDeepEqual(pagesIn((await lastBackup(repository, "LONG")).record), []);
    for (const objects of ["logs/*", "sites/*", "snapshots/*000002", "snapshots/*001002"]) {
      assert.notDeepEqual(globSync(stage.path("repository", objects)), [], objects);
    }
    const host = new StageHost(stage, "second");
    await host.succeed(`verify --read-data ${inRepository}`);
    await host.succeed(task.command);
    await judgeTask(stage, task);
  });

  it("backup directories with manifest version 1 restore", async () => {
    await using story = await StoryServer.start("2.15");
    const expected = await readJson<Record<string, SampleStream>>("directory.json");
    for (const version of ["2.10", "2.15"]) {
      const backup = samplePath(`directory/${version}`);
      const run = await runRelight(story.directory, ["stream", "restore", backup, "-s", story.server.url]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      assert.deepEqual(await readSampleStream(story.nc, "ORDERS"), expected[version]);
      await story.session.api.deleteStream("ORDERS");
    }
  });

  it("a ledger tells the planner which streams a cluster has lost", async () => {
    const ledger = (await readLedgerFile(samplePath("ledger"))) ?? assert.fail("no ledger");
    const request = sketchRequest({ servers: three });
    const { steps } = planCluster({ ...request, ledger: mergeLedger(ledger, request.clusterState) });
    const said = JSON.stringify(steps);
    assert.match(said, /APP\/AUDIT[^"]* sequence of the stream: 12\)/);
    assert.match(said, /APP\/ORDERS[^"]* sequence of the stream: 20\)/);
  });
}

function itReadsRetentionSample(directory: string): void {
  it("a repository with retention per stream restores what was kept, refuses what has expired, and prunes again", async () => {
    await using story = await StoryServer.start("2.14");
    const server = { server: story.server.url, context: false } as const;
    const expected: SampleSnapshots = JSON.parse(await readFile(releasedSample(`${directory}retention.json`), "utf8"));
    const ids = Object.keys(expected);
    await cp(releasedSample(`${directory}retention`), story.path("copy"), { recursive: true });
    assert.notDeepEqual(globSync(story.path("copy/packs/trimmed-*")), []);
    const identity = (await readFile(releasedSample(`${directory}repository.key`), "utf8")).trim();
    const repository = await openRepository(story.path("copy"), { identities: [identity] });
    const assertKeeps = async (keptLogs: number): Promise<void> => {
      assert.deepEqual(await repository.verify({ readData: true }), []);
      for (const at of ids) {
        for (const name of ["LEDGER", "LOGS"]) {
          await story.session.api.deleteStream(name).catch(() => {});
          const restore = repository.restore(server, { at, streams: [name] });
          if (name === "LOGS" && !ids.slice(-keptLogs).includes(at)) {
            await assert.rejects(restore, { code: "BACKUP_EXPIRED" });
            continue;
          }
          await restore;
          assert.deepEqual(await readSampleStream(story.nc, name), expected[at]?.[name], `${name} of ${at}`);
        }
      }
    };
    await assertKeeps(2);

    const stored = await Repository.open(new DiskStore(story.path("copy")), { identities: [identity] });
    const bytesBefore = await packBytes(stored.store);
    await forgetBackups(stored, { last: 9, perStream: [{ match: "LOGS", last: 1 }] });
    await pruneTwice(stored);
    assert.ok((await packBytes(stored.store)) < bytesBefore);
    await assertKeeps(1);
  });
}

describe("what builds before 1.0.0 wrote", () => itReadsSamples("", { knowsSites: false }));
describe("what release 1.1.0 wrote", () => itReadsSamples("1.1.0/", { knowsSites: true }));
describe("what release 1.2.0 wrote", () => itReadsSamples("1.2.0/", { knowsSites: true }));
for (const release of ["1.3.0", "1.4.0"]) {
  describe(`what release ${release} wrote`, () => {
    itReadsSamples(`${release}/`, { knowsSites: true });
    itReadsRetentionSample(`${release}/`);
  });
}
