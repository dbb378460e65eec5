import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PageClient } from "../../test/support/page-client.ts";
import { pasteIntoShell, runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { commandsIn } from "../hints/read-hint.ts";
import type { JobDocument, RestorePlanDocument } from "../web/server/api.ts";
import { listChanges } from "../web/server/changes/change-log.ts";

const start = (): Promise<RepositoryStory> => RepositoryStory.start("2.15", { encrypted: false });

async function fill(story: RepositoryStory, names: readonly string[], messages = 3): Promise<void> {
  for (const name of names) {
    await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, messages);
  }
}

async function lose(story: RepositoryStory, names: readonly string[]): Promise<void> {
  await story.backUp();
  for (const name of names) await story.server.session.api.deleteStream(name);
}

const printed = async ({ server, store }: RepositoryStory, ...args: string[]): Promise<string> =>
  (await runRelight(server.directory, [...args, "-r", store.address])).stdout;

/** The incident of each open loss. */
async function incidents(story: RepositoryStory): Promise<string[]> {
  const { alarms } = JSON.parse(await printed(story, "status", "--json"));
  return (alarms as { kind: string; incident: string }[]).flatMap((one) =>
    one.kind === "history" ? [one.incident] : [],
  );
}

async function counts({ server }: RepositoryStory): Promise<Record<string, number>> {
  const { streams } = await server.session.api.streams();
  return Object.fromEntries(streams.map(({ config, state }) => [config.name, state.messages]));
}

describe("streams that were lost together", () => {
  it("have one command, which still ends the incident after one of them was released", async () => {
    await using story = await start();
    const plain = Array.from({ length: 12 }, (_, index) => `S${index}`);
    const lost = [...plain, "UNWANTED", "ANEW", "DRAINED"];
    await fill(story, [...lost, "PURGED"]);
    await purgeStream(story.server.nc, "DRAINED", {});
    await lose(story, lost);
    await purgeStream(story.server.nc, "PURGED", {});
    await fill(story, ["ANEW", "DRAINED"], 1);
    await story.backUp();
    const status = await printed(story, "status");
    assert.ok(status.split("\n").length < 16, status);
    assert.equal((await incidents(story)).filter(Boolean).length, lost.length);

    await printed(story, "release", "UNWANTED");
    await fill(story, ["S0"], 1);
    // The newest snapshots no longer tell what the first one has found.
    for (let runs = 0; runs < 4; runs++) await story.backUp();
    const [, command = ""] = /`(relight restore .*?)`/.exec(status) ?? [];
    assert.doesNotMatch(command, /--yes/);
    const run = await pasteIntoShell(story.server.directory, `${command} --yes`, { NATS_URL: story.server.server.url });
    assert.equal(run.code, 0, run.stdout + run.stderr);
    assert.doesNotMatch(run.stdout + run.stderr, /on purpose/);
    const back = Object.fromEntries(plain.map((name) => [name, 3]));
    assert.deepEqual(await counts(story), { ...back, S0: 4, ANEW: 4, DRAINED: 1, PURGED: 0 });
    const { losses } = await story.backUp();
    assert.deepEqual(
      losses.map(({ stream }) => stream),
      ["PURGED"],
    );
  });

  it("are merged with one plan and one line each, if they are more than three, except by a shard", async () => {
    await using story = await start();
    const names = ["A", "B", "C", "D"];
    await fill(story, names);
    await lose(story, names);
    const output = await printed(story, "restore", "latest", "--if-exists", "merge", "-s", story.server.server.url);
    assert.deepEqual(output.match(/^Plan for .*/gm), ["Plan for 4 streams:"]);
    assert.equal(output.match(/^ok +[A-D]: restored 3 messages$/gm)?.length, 4, output);
    assert.deepEqual(await counts(story), { A: 3, B: 3, C: 3, D: 3 });

    await lose(story, names);
    const flags = ["--if-exists", "merge", "--yes", "--shard", "0/1", "-s", story.server.server.url];
    const ofShard = await printed(story, "restore", "latest", ...flags);
    assert.equal(ofShard.match(/^Done in .* stream "[A-D]"/gm)?.length, 4, ofShard);
  });

  it("are not released together with a later purge of one of them", async () => {
    await using story = await start();
    await fill(story, ["A", "B"]);
    await lose(story, ["A", "B"]);
    await story.backUp();
    const [incident = ""] = await incidents(story);
    await fill(story, ["B"]);
    await story.backUp();
    await purgeStream(story.server.nc, "B", {});
    await story.backUp();
    const { directory } = story.server;
    const refused = await runRelight(directory, ["release", "--lost", incident, "-r", story.store.address]);
    // Each loss keeps its alarm: the two deletions and the purge.
    assert.deepEqual([refused.code, (await incidents(story)).length], [2, 3]);
    const pasted = await pasteIntoShell(directory, commandsIn(refused.stderr).at(-1) ?? "", {});
    assert.equal(pasted.code, 0, refused.stderr + pasted.stderr);
    assert.match(await printed(story, "release", "--lost", incident), /of 1 stream \(3 messages\): \$G\/A/);
  });

  it("are released only if both the incident and the stream argument match, and not in a dry run", async () => {
    await using story = await start();
    await fill(story, ["A", "AB", "B", "PURGED"]);
    await lose(story, ["A", "AB", "B"]);
    await story.backUp();
    const [incident = ""] = await incidents(story);
    await purgeStream(story.server.nc, "PURGED", {});
    await story.backUp();
    const lossesAfterRelease = async (exitCode: number, ...args: string[]): Promise<string[]> => {
      const { code, stderr } = await runRelight(story.server.directory, [
        "release",
        ...args,
        "-r",
        story.store.address,
      ]);
      assert.equal(code, exitCode, stderr);
      return (await story.backUp()).losses.map(({ stream }) => stream).sort();
    };

    const all = ["A", "AB", "B", "PURGED"];
    assert.deepEqual(await lossesAfterRelease(2), all);
    assert.deepEqual(await lossesAfterRelease(0, "A", "--dry-run"), all);
    assert.deepEqual(await lossesAfterRelease(0, "A", "--lost", incident, "--dry-run"), all);
    assert.deepEqual(await lossesAfterRelease(0, "A", "--lost", incident), ["AB", "B", "PURGED"]);
    assert.deepEqual(await lossesAfterRelease(1, "PURGED", "--lost", incident), ["AB", "B", "PURGED"]);
    assert.deepEqual(await lossesAfterRelease(0, "A*", "--lost", incident), ["B", "PURGED"]);
    assert.deepEqual(await lossesAfterRelease(0, "--lost", incident), ["PURGED"]);
  });

  it("are undone on the page with one plan, or released by a person whom the repository records", async () => {
    await using story = await start();
    process.env.XDG_STATE_HOME = story.server.path("state");
    await fill(story, ["A", "B", "C"]);
    await lose(story, ["A", "B", "C"]);
    await story.backUp();
    const [incident = ""] = await incidents(story);
    assert.match(await printed(story, "release", "--lost", incident, "--dry-run"), /of 3 streams \(9 messages\)/);
    await using reader = await PageClient.ofStory(story, ["backup"]);
    await reader.post("/api/release", { incident, confirm: "3 streams" }, 403);
    await using page = await PageClient.ofStory(story, ["restore"]);
    const listed = await page.post<object>("/api/release/plan", { incident });
    await page.post("/api/release", { incident, ...listed, confirm: "2 streams" }, 400);
    const stream = { account: "$G", stream: "A" };
    const order = { ...stream, ...(await page.post<object>("/api/release/plan", stream)) };
    await page.ended(await page.post<JobDocument>("/api/release", order));
    const [change] = await listChanges(story.repository);
    assert.deepEqual([change?.user, change?.what], ["alice", "Accept data loss in $G/A"]);

    const { plan, confirm } = await page.post<RestorePlanDocument>("/api/undo/plan", { incident });
    await page.ended(await page.post<JobDocument>("/api/restore", { plan, confirm }));
    assert.deepEqual([await counts(story), await incidents(story)], [{ B: 3, C: 3 }, []]);
  });
});

it("takes the deletion of a restored copy for a loss only if it had messages of its own", widens, async () => {
  await using story = await start();
  const { session, server } = story.server;
  await fill(story, ["S"]);
  await story.backUp();
  for (const name of ["SPARE", "USED"]) await printed(story, "restore", "latest", "S", "--as", name, "-s", server.url);
  await session.api.updateStream({ ...(await session.api.streamInfo("USED")).config, subjects: ["USED.>"] });
  await story.publish("USED", 1);
  await lose(story, ["SPARE"]);
  assert.deepEqual((await story.backUp()).losses, []);
  await lose(story, ["USED"]);
  assert.equal((await story.backUp()).losses.length, 1);
  assert.equal((await printed(story, "snapshots", "SPARE")).match(/^\d{8}T/gm)?.length, 1);
});
