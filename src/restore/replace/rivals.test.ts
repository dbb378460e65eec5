import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startController } from "../../../test/support/accidents/controller.ts";
import { askLeader } from "../../../test/support/ask-leader.ts";
import { restoreStreams, type StreamRestoreResult } from "../../../test/support/flat-restores.ts";
import { judgeTask } from "../../../test/support/kills/judge-task.ts";
import { PreparedJob } from "../../../test/support/kills/prepared-job.ts";
import { StageHost } from "../../../test/support/kills/stage-host.ts";
import { contentOf } from "../../../test/support/kills/task.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { repositorySources } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";

describe("a replacement that is not alone", { concurrency: true }, () => {
  it("keeps a controller out, and saves every message that a publisher got acknowledged", async () => {
    await using job = await PreparedJob.prepare({ job: "replace", source: "directory", version: "2.15", size: 1 });
    await using stage = await job.open();
    const nc = await stage.connect();
    const stream = { name: "ORDERS", subjects: ["ORDERS.>"] };
    const stopController = startController(nc, { stream, consumers: [] }, 1);
    const acknowledged: string[] = [];
    let isOver = false;
    const publishing = (async () => {
      for (let count = 0; !isOver; await sleep(2)) {
        const payload = `live-${count++}.`;
        const ack = await nc.request("ORDERS.a", payload, { timeout: 2_000 }).catch(() => undefined);
        if (ack && !ack.json<{ error?: object }>().error) acknowledged.push(payload);
      }
    })();
    const host = new StageHost(stage, "first");
    const run = await host.run(job.task.command).finally(async () => {
      isOver = true;
      await Promise.all([publishing, stopController()]);
    });
    assert.equal(run.code, 0, run.stdout + run.stderr);

    const found = (await askLeader(nc, "ORDERS")).messages.map(contentOf);
    assert.deepEqual(found.slice(0, 6), job.task.streams[0]?.messages);
    // The safety backups are read by a server.
    for (const [at, file] of globSync(stage.path("safety", "**", "backup.json")).entries()) {
      if (JSON.parse(readFileSync(file, "utf8")).state.messages === 0) continue;
      await host.succeed(`stream restore ${file.replace(/.backup\.json$/, "")} --as SAVED${at}`);
      for (const message of (await askLeader(nc, `SAVED${at}`)).messages) found.push(contentOf(message));
    }
    const kept = new Set(found.map((content) => content.split(" ")[1]));
    assert.ok(acknowledged.length > 0);
    assert.deepEqual(
      acknowledged.filter((payload) => !kept.has(payload)),
      [],
    );
  });

  it("counts the messages that arrive between its plan and its block", async (t) => {
    await using story = await RepositoryStory.start("2.14");
    const { api } = story.server.session;
    await api.createStream({ name: "S", subjects: ["S.>"] });
    await story.publish("S", 5);
    await story.backUp();
    const update = api.updateStream.bind(api);
    const publishFirst: typeof update = (...words) => story.publish("S", 3).then(() => update(...words));
    t.mock.method(api, "updateStream", publishFirst, { times: 1 });

    let notes = "";
    const onResult = (result: StreamRestoreResult): void => {
      if (result.status === "restored") notes = String(result.done.outcome.notes);
    };
    await story.restore({}, { ifExists: "replace", safetyDirectory: story.server.path("safety"), onResult });
    assert.match(notes, /does not include 3 messages published while the restore was being prepared/);
  });

  it("has exactly one winner if a rival starts before it blocks, deletes or opens the stream", async (t) => {
    await using story = await RepositoryStory.start("2.15");
    const { session, nc } = story.server;
    const { api } = session;
    await api.createStream({ name: "S", subjects: ["S.>"] });
    await story.publish("S", 5);
    await story.backUp();
    const backedUp = (await askLeader(nc, "S")).messages.map(contentOf);
    await story.publish("S", 3);
    const states = await selectStreams(story.repository, { snapshot: "latest", streams: [] });
    const options = { ifExists: "replace", safetyDirectory: story.server.path("safety"), tool: "test" } as const;
    const rival = await story.server.through({}, "120s");
    const outcomes: string[] = [];
    const request = api.request.bind(api);
    t.mock.method(api, "request", async (...args: Parameters<typeof request>) => {
      const [subject, body] = args;
      if (subject === "STREAM.DELETE.S" || (subject === "STREAM.UPDATE.S" && body)) {
        const outcome = await restoreStreams(rival.session, {
          ...options,
          sources: repositorySources(story.repository, states),
        }).then(
          ([result]) => (result && "error" in result ? result.error.code : result?.status),
          (error) => error.code,
        );
        outcomes.push(`${subject} ${outcome}`);
      }
      return await request(...args);
    });

    await story.restore({}, options);
    assert.deepEqual(outcomes, ["STREAM.UPDATE.S LOCKED", "STREAM.DELETE.S LOCKED", "STREAM.UPDATE.S LOCKED"]);
    assert.deepEqual((await askLeader(nc, "S")).messages.map(contentOf), backedUp);
    const safetyBackups = globSync(`${options.safetyDirectory}/**/backup.json`);
    assert.deepEqual(
      safetyBackups.map((file) => JSON.parse(readFileSync(file, "utf8")).state.messages),
      [8],
    );
  });

  it("is done by one of several commands that begin at once, and the server lives on", async () => {
    await using job = await PreparedJob.prepare({ job: "replace", source: "directory", version: "2.15", size: 1 });
    await using stage = await job.open();
    const hosts = ["a", "b", "c"].map((name) => new StageHost(stage, name));
    const runs = await Promise.all(hosts.map((host) => host.start(job.task.command).ended));
    const said = runs.map(({ stderr }) => stderr).join("");
    assert.ok(
      runs.some(({ code }) => code === 0),
      said,
    );
    // A loser either finds the lock taken, or gets it after the winner and finds its own plan outdated.
    for (const { code, stdout, stderr } of runs.filter(({ code }) => code !== 0)) {
      assert.ok(code === 11 || code === 3, said);
      const reason = code === 11 ? /already restoring "ORDERS"/ : /"ORDERS" was deleted or modified after the plan/;
      assert.match((stdout + stderr).replace(/\s+/g, " "), reason);
    }
    await judgeTask(stage, job.task);
  });
});
