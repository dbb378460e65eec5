import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { withoutAside } from "../../src/jetstream/set-aside-config.ts";
import { listReports } from "../../src/repository/reports/reports.ts";
import { runUntil } from "../support/accidents/run-until.ts";
import { askLeader } from "../support/ask-leader.ts";
import { jsRequest } from "../support/js-request.ts";
import { runRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { addStream, infoOf, publishTo } from "../support/site/fill-site.ts";
import { SiteStory } from "../support/site/site-story.ts";
import { withConnection } from "../support/sites.ts";
import { purgeStream, removeTemporaryStreams } from "../support/stream-setup.ts";
import { testedCases, widens } from "../support/tested-versions.ts";
import { UndoScene } from "../support/undo-scene.ts";
import { UndoStage } from "../support/undo-stage.ts";

describe("MG-30: an undo is killed, and somebody repairs the stream by hand", () => {
  let story: RepositoryStory;
  let flags: readonly string[];

  before(async () => {
    // With a name, it counts as the same server through the proxy that kills.
    story = await RepositoryStory.start("2.15", { encrypted: false, name: "alone" });
    flags = ["--repository", story.store.address, "--server", story.server.server.url];
  });
  after(() => story[Symbol.asyncDispose]());

  const newHome = (): Promise<string> => mkdtemp(story.server.path("home-"));

  async function output(...words: readonly string[]): Promise<string> {
    const { stdout, stderr } = await runRelight(await newHome(), words);
    return stdout + stderr;
  }

  async function undo(...words: readonly string[]): Promise<void> {
    const { code, stdout, stderr } = await runRelight(await newHome(), ["undo", ...words, "--yes", ...flags]);
    assert.equal(code, 0, stdout + stderr);
  }

  /** The stream has lost 30 messages. Only the killed undo has saved the 4 that came since. */
  async function killedUndo(name: string, after: "block" | "delete") {
    const scene = await new UndoScene(name, story.server.session, story.repository).create();
    const texts = await scene.publish(30);
    await scene.backUp();
    const beforeLoss = await story.moment();
    await purgeStream(scene.nc, name);
    texts.push(...(await scene.publish(4)));
    const command = { home: await newHome(), words: ["undo", name, "--yes", ...flags], port: story.server.server.port };
    const { signal, stderr } = await runUntil({ after, requests: 0, isSent: true }, command);
    assert.equal(signal, "SIGKILL", stderr);
    // Its notice would hold back alarms and backups for three minutes.
    for (const notice of await listReports(story.repository, "restore-under-way"))
      await story.store.delete(notice.name);
    await removeTemporaryStreams(scene.nc);
    return { scene, texts, beforeLoss };
  }

  async function open({ session: { api }, name }: UndoScene): Promise<void> {
    await api.updateStream(withoutAside((await api.streamInfo(name)).config));
  }

  const saysUnfinished = async ({ name }: UndoScene): Promise<readonly boolean[]> => [
    (await output("undo", ...flags)).includes(`${name} has an unfinished undo or merge`),
    (await output("status", ...flags.slice(0, 2))).includes(
      `${name} may be blocked or missing, because an undo or merge`,
    ),
  ];

  for (const step of testedCases<"block" | "delete">(["delete"], "block")) {
    it(`after the ${step}: a backup ends the note, and the next undo brings back both losses`, async () => {
      const { scene, texts } = await killedUndo(step.toUpperCase(), step);
      // This backup sees no open stream.
      await story.backUp();
      assert.deepEqual(await saysUnfinished(scene), [true, true]);
      await (step === "block" ? open(scene) : scene.create());
      texts.push(...(await scene.publish(5)));
      await scene.backUp();
      assert.deepEqual(await saysUnfinished(scene), [false, false]);
      await purgeStream(scene.nc, scene.name);
      texts.push(...(await scene.publish(2)));
      await undo(scene.name);
      assert.deepEqual([await scene.texts(), await scene.accidents()], [texts, []]);
    });
  }

  it("needs no backup if the undo has never deleted the stream", widens, async () => {
    const { scene, texts } = await killedUndo("OPENED", "block");
    await open(scene);
    await purgeStream(scene.nc, scene.name);
    texts.push(...(await scene.publish(2)));
    assert.deepEqual(
      (await scene.accidents()).map(({ kind }) => kind),
      ["purged"],
    );
    await undo(scene.name);
    assert.deepEqual(await scene.texts(), texts);
  });

  it("gives an undo with --at what only the killed one has saved", widens, async () => {
    const { scene, texts, beforeLoss } = await killedUndo("TIMED", "delete");
    await scene.create();
    texts.push(...(await scene.publish(5)));
    await scene.backUp();
    await undo(scene.name, "--at", beforeLoss);
    assert.deepEqual(await scene.texts(), texts);
  });
});

it("MG-30: a site's merge at a time gets what only a killed merge has saved", widens, async () => {
  await using story = await SiteStory.start({ version: "2.15", size: 1, accounts: ["SHOP"] });
  const { site } = story;
  const merge = ["--if-exists", "merge", "--yes", ...story.repository, ...site.flags];
  await addStream(site, "SHOP/ORDERS", 30);
  await story.backUp();
  const beforeLoss = new Date().toISOString();
  await purgeStream(await site.connect("SHOP"), "ORDERS");
  await publishTo(site, "SHOP/ORDERS", 4);
  const home = await mkdtemp(join(site.directory, "home-"));
  const killed = { home, words: ["restore", "latest", ...merge], port: site.servers[0]?.port ?? 0 };
  const { signal, stderr } = await runUntil({ after: "delete", requests: 0, isSent: true }, killed);
  assert.equal(signal, "SIGKILL", stderr);
  // Its notice would hold back alarms and backups for three minutes.
  for (const notice of globSync(join(site.directory, "repository/reports/*restore-under-way*"))) await rm(notice);
  await removeTemporaryStreams(await site.connect("SHOP"));
  await addStream(site, "SHOP/ORDERS", 5);
  await story.run(16, "backup", ...story.repository, ...site.flags);
  await story.run(0, "restore", beforeLoss, ...merge);
  assert.equal((await infoOf(site, "SHOP/ORDERS")).state.messages, 39);
});

it("MG-30: other restores after a killed undo take neither the stream's subjects nor its name", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.14" });
  await stage.create("S");
  const texts = await stage.publish("S.a", "old", 20);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  texts.push(...(await stage.publish("S.a", "new", 5)));

  await stage.kill(({ text }) => /STREAM\.UPDATE\.S .*_RELIGHT\.BLOCKED/s.test(text), "undo", "S", "--yes");
  assert.match(await stage.expect(0, "restore", "latest", "S", "--as", "COPY"), /the restored stream has no subjects/);
  await stage.kill(({ subject }) => subject === "$JS.API.STREAM.DELETE.S", "undo", "S", "--yes");
  assert.match(await stage.expect(1, "restore", "latest", "S"), /Finish the undo or merge first: relight undo S/);
  await removeTemporaryStreams(stage.nc);
  assert.match(await stage.expect(1, "restore", "latest", "S", "--as", "OTHER"), /would take over its subjects/);

  await using standby = await LocalServer.start({ version: "2.14", name: "standby" });
  const failover = ["restore", "latest", "S", "--server", standby.url];
  const warning = /saved messages .* (--at \S+ --if-exists merge)/;
  assert.match(await stage.expect(0, "restore", "latest", "S", "--if-exists", "replace", "--dry-run"), warning);
  const advice = warning.exec(await stage.expect(0, ...failover))?.[1]?.split(" ") ?? assert.fail("no warning");
  await stage.expect(0, ...failover, ...advice, "--yes", "--site", "alone", "--to-site", "standby");
  await withConnection(standby.url, async (nc) => assert.equal((await askLeader(nc, "S")).messages.length, 25));

  await stage.expect(0, "undo", "S", "--yes");
  assert.deepEqual(await stage.texts("S"), texts);
});

it("MG-30: a killed undo does not stop the restore of a stream that has taken over its subjects", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.14" });
  await stage.create("S");
  await stage.publish("S.a", "old", 20);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  await stage.kill(({ subject }) => subject === "$JS.API.STREAM.DELETE.S", "undo", "S", "--yes");
  await removeTemporaryStreams(stage.nc);
  await stage.create("NEXT", { subjects: ["S.>"] });
  const texts = await stage.publish("S.a", "new", 5);
  await stage.run("backup");
  await jsRequest(stage.nc, "STREAM.DELETE.NEXT");

  await stage.expect(0, "restore", "latest", "NEXT");
  assert.deepEqual(await stage.texts("NEXT"), texts);
});
