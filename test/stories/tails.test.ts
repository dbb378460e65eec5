import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { headers } from "@nats-io/nats-core";
import { alarmsOf } from "../../src/maintenance/overview/alarms.ts";
import { FactReader } from "../../src/maintenance/overview/facts.ts";
import { judgedFacts } from "../../src/maintenance/overview/judged-facts.ts";
import { overviewOf } from "../../src/maintenance/overview/overview.ts";
import { TailShares } from "../../src/maintenance/overview/tail-shares.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { restoreFromRepository } from "../../src/restore/restore-from-repository.ts";
import type { Summary } from "../../src/results/summary-json.ts";
import { RawBucket } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { answerMs, jsRequest } from "../support/js-request.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { publishAll } from "../support/publish.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { runRelight, summaryOf } from "../support/relight-process.ts";
import { ShippedSchemas } from "../support/shipped-schemas.ts";
import { createConsumer, createStream, purgeStream } from "../support/stream-setup.ts";
import { ownWords, shortWindow, withBacklog, work } from "../support/tail-stories.ts";
import { testedCases, widens } from "../support/tested-versions.ts";
import { type StageChoices, UndoStage } from "../support/undo-stage.ts";
import { watchedStore } from "../support/watched-store.ts";

const offline = (stage: UndoStage, ...words: string[]) => runRelight(stage.path(""), [...words, ...stage.repository]);
const remove = (stage: UndoStage, ...streams: string[]) =>
  Promise.all(streams.map((stream) => jsRequest(stage.nc, `STREAM.DELETE.${stream}`)));

/** The kind and the stream of each open loss. */
async function losses(stage: UndoStage): Promise<string[]> {
  const { alarms } = summaryOf(await offline(stage, "status", "--json")) as unknown as Summary<"status">;
  return alarms.flatMap(({ kind, id, stream }) => (kind === "history" ? `${id.split(" ")[0]} ${stream}` : []));
}

async function json(stage: UndoStage, ...words: string[]) {
  const run = await stage.run(...words, "--yes", "--json");
  assert.equal(run.code, 0, run.said);
  const summary = summaryOf(run) as unknown as Summary<"restore">;
  if (words[0] === "restore") new ShippedSchemas().check("stream-restore", summary);
  const tails = Object.fromEntries(summary.streams?.map(({ stream, plan }) => [stream, plan?.tail]) ?? []);
  return { tails, left: summary.loss_report?.only_in_backup ?? [], gaps: summary.loss_report?.in_no_backup };
}

async function backedUp(stage: UndoStage, config: object = {}): Promise<readonly string[]> {
  await stage.create("OTHER");
  await stage.create("S", { ...shortWindow, ...config });
  const texts = await withBacklog(stage.nc, "S");
  await stage.expect(0, "backup");
  return texts;
}

const stages = testedCases<StageChoices>(
  [{ version: "2.12" }],
  ...["2.10", "2.14", "2.15"].flatMap((version) => ([1, 3] as const).map((size) => ({ version, size }))),
);
for (const choices of stages) {
  describe(`the tail of a stream, on ${choices.size ?? 1} of ${choices.version}`, () => {
    it("TL-1, TL-4: gives workers their backlog, and leaves the history as a loss that survives retention", async () => {
      await using stage = await UndoStage.start(choices);
      const texts = await backedUp(stage);
      const stored = await stage.stored("S");
      await remove(stage, "S");
      const plan = await stage.expect(0, "restore", "latest", "S", "--tail", "--dry-run");
      assert.match(
        plan,
        /sequence 51, .*"worker".*To restore: 10 messages.*estimated.*backup: 50 messages.*estimated.*event-sourced/s,
      );
      const { left, gaps } = await json(stage, "restore", "latest", "S", "--tail");
      assert.deepEqual(
        left.map(({ reason, count, open }) => [reason, count, open]),
        [["history", 50, true]],
      );
      assert.deepEqual(await stage.stored("S"), stored.slice(50));
      const newer = await stage.publish("S.usual", "new", 2);
      assert.deepEqual(await work(stage.nc, "S", 12), [...texts.slice(50), ...newer]);
      assert.deepEqual(await losses(stage), ["tail S"]);
      for (const _run of [1, 2]) assert.match(await stage.expect(0, "backup"), /50 older messages are only in/);
      for (const words of ["forget --keep-last 1", "prune --grace 0", "prune --grace 0"])
        assert.equal((await offline(stage, ...words.split(" "))).code, 0);
      await json(stage, ...ownWords(left[0]?.copy_command));
      assert.deepEqual([await stage.stored("S_restored"), await losses(stage)], [stored, ["tail S"]]);
      const rest = await json(stage, ...ownWords(left[0]?.command));
      assert.deepEqual([rest.left, rest.gaps], [[], gaps]);
      assert.deepEqual(await stage.texts("S"), [...texts, ...newer]);
      assert.deepEqual([await work(stage.nc, "S", 0), await losses(stage)], [[], []]);
      await stage.expect(0, "backup", "--fail-until-released");
    });

    it("TL-3: is merged into a stream that was created again, and once more after a second loss", async () => {
      await using stage = await UndoStage.start(choices);
      const texts = await backedUp(stage);
      await remove(stage, "S");
      await stage.create("S", shortWindow);
      await createConsumer(stage.nc, "S", { durable_name: "worker" });
      const newer = await stage.publish("S.usual", "new", 3);
      await work(stage.nc, "S", 3);
      await stage.expect(16, "backup");
      await json(stage, "restore", "latest", "--tail", "--if-exists", "merge");
      assert.deepEqual(await stage.texts("S"), [...texts.slice(50), ...newer]);
      assert.deepEqual([await work(stage.nc, "S", 10), await losses(stage)], [texts.slice(50), ["tail S"]]);

      const last = await stage.publish("S.usual", "last", 2);
      await sleep(250);
      await stage.expect(0, "backup");
      await remove(stage, "S");
      const { left } = await json(stage, "restore", "latest", "--tail", "--if-exists", "merge");
      assert.deepEqual([await stage.texts("S"), await work(stage.nc, "S", 2)], [last, last]);
      assert.deepEqual(
        left.map(({ count }) => count),
        [13, 50],
      );
      await json(stage, ...ownWords(left[0]?.command));
      assert.deepEqual(await stage.texts("S"), [...texts, ...newer, ...last]);
      assert.deepEqual([await work(stage.nc, "S", 0), await losses(stage)], [[], []]);
    });
  });
}

describe("a restore with a start", () => {
  const start = () => UndoStage.start({ version: "2.15" });

  it("TL-2: keeps state, origins, streams without a consumer and the duplicate window", async () => {
    await using stage = await start();
    await stage.create("WINDOW", { duplicate_window: 3_600e9 });
    const id = headers();
    id.set("Nats-Msg-Id", "once");
    const publishOnce = async () =>
      (await stage.nc.request("WINDOW.id", "", { headers: id, timeout: answerMs })).json<{ duplicate?: boolean }>();
    await publishOnce();
    for (const name of ["ORIGIN", "LOG"]) await stage.create(name, shortWindow);
    await stage.publish("LOG.a", "log", 60);
    await createConsumer(stage.nc, "WINDOW", { durable_name: "idle", deliver_policy: "new" });
    await stage.publish("WINDOW.a", "window", 3);
    await (await RawBucket.create(stage.nc, "conf")).putAll({ a: "1", b: "2" });
    await createStream(stage.nc, { name: "COPY", mirror: { name: "ORIGIN" } });
    await withBacklog(stage.nc, "ORIGIN");
    await stage.expect(0, "backup");
    await remove(stage, "WINDOW", "ORIGIN", "LOG", "KV_conf", "COPY");
    // The mirror is not restored now, but will be.
    const { tails, left } = await json(stage, "restore", "latest", "WINDOW", "ORIGIN", "LOG", "KV_conf", "--tail");
    assert.deepEqual(
      Object.fromEntries(Object.entries(tails).map(([name, tail]) => [name, [tail?.reason, tail?.restored.messages]])),
      { WINDOW: ["duplicate-window", 4], ORIGIN: ["origin", 60], LOG: ["no-consumer", 60], KV_conf: ["key-value", 2] },
    );
    assert.deepEqual([left, (await publishOnce()).duplicate], [[], true]);
  });

  it("takes a sequence or a time, and warns of the consumers that skip messages", async () => {
    await using stage = await start();
    const texts = await backedUp(stage);
    const { time } = (await stage.stored("S"))[20] ?? assert.fail();
    await stage.expect(0, "restore", "latest", "S", "--after", time, "--as", "SINCE");
    await stage.expect(0, "restore", "latest", "S", "--after", "2099-01-01T00:00:00Z", "--as", "NONE");
    assert.deepEqual([await stage.texts("SINCE"), (await stage.info("NONE")).state.last_seq], [texts.slice(20), 60]);
    await stage.expect(2, "restore", "latest", "S", "--first-seq", "9", "--last-seq", "8");
    assert.deepEqual(await losses(stage), []);
    const replace = ["--if-exists", "replace"];
    const said = await stage.expect(0, "restore", "latest", "S", "--first-seq", "56", ...replace);
    assert.match(said, /consumer "worker" will skip any unprocessed messages before the requested start/);
    assert.deepEqual([await work(stage.nc, "S", 5), await losses(stage)], [texts.slice(55), ["tail S"]]);
    await stage.expect(0, "backup");
    assert.deepEqual(await losses(stage), ["tail S"]);
    assert.equal((await offline(stage, "release", "S")).code, 0);
    assert.deepEqual(await losses(stage), []);
  });

  it("of an earlier time leaves what came later out of its history", widens, async () => {
    await using stage = await start();
    const texts = await backedUp(stage);
    await sleep(20);
    const moment = new Date().toISOString();
    await sleep(20);
    await stage.publish("S.usual", "bad", 5);
    await stage.expect(0, "backup");
    await remove(stage, "S");
    const { left } = await json(stage, "restore", moment, "S", "--tail");
    await stage.expect(0, "backup");
    assert.match((await offline(stage, "status")).stdout, new RegExp(`relight restore ${moment} `));
    await json(stage, ...ownWords(left.find(({ reason }) => reason === "history")?.command));
    assert.deepEqual([await stage.texts("S"), await losses(stage)], [texts, []]);
  });

  it("gives a purged stream its backlog back, and an undo the rest", widens, async () => {
    await using stage = await start();
    const texts = await backedUp(stage);
    await purgeStream(stage.nc, "S");
    const newer = await stage.publish("S.usual", "new", 2);
    await stage.expect(16, "backup");
    await json(stage, "undo", "S", "--tail");
    assert.deepEqual(
      [await work(stage.nc, "S", 12), await losses(stage)],
      [[...texts.slice(50), ...newer], ["tail S"]],
    );
    await json(stage, "undo", "S");
    assert.deepEqual(await stage.texts("S"), [...texts, ...newer]);
    assert.deepEqual([await work(stage.nc, "S", 0), await losses(stage)], [[], []]);
  });

  it("TL-4: is no loss any more once max_age has passed", widens, async (test) => {
    await using stage = await start();
    await backedUp(stage, { max_age: 15e9 });
    await remove(stage, "S", "OTHER");
    await stage.expect(16, "backup", "--allow-empty");
    const [history] = (await json(stage, "restore", "latest", "--tail")).left;
    if (!history) return test.skip("the messages had expired before this machine restored them");
    assert.deepEqual(await losses(stage), ["tail S"]);
    await eventually(async () => assert.equal((await stage.info("S")).state.messages, 0));
    await sleep(Math.max(0, Date.parse(history.expires_at ?? "") + 50 - Date.now()));
    await stage.expect(0, "backup", "--fail-until-released");
    assert.deepEqual(await losses(stage), []);
    assert.doesNotMatch((await offline(stage, "release", "S", "--dry-run")).stdout, /60 messages/);
  });

  it("is offered by the status, with its time, to a stream that would miss its target", async () => {
    await using stage = await start();
    await backedUp(stage);
    await sleep(1_200);
    await stage.expect(0, "backup");
    const fileTargets = { loseAtMostMs: 3_600_000, backWithinMs: 60_000, exceptions: [] };
    const repository = await Repository.open(new DiskStore(stage.path("repository")), {});
    const proven = { at: new Date().toISOString(), messages: 60, restoreMs: 600_000 };
    const drills = new Map(
      ["S", "OTHER"].map((name) => [`$G/${name}`, { lastAt: proven.at, hasFailed: false, proven }]),
    );
    const facts = { ...(await new FactReader(repository).read()), drills, fileTargets };
    const judged = judgedFacts({ ...facts, tailShares: await new TailShares(repository).read(facts, new Date()) });
    const overview = overviewOf(judged, new Date());
    const [other, own = 0] = overview.streams.map(({ tailMs }) => tailMs);
    assert.ok(other === undefined && own > 80_000 && own < 120_000, `10 of 60 messages take ${own} ms`);
    const alarm = alarmsOf(judged, overview).find(({ id }) => id === "slow-restore $G/S");
    assert.match(`${alarm?.text} ${alarm?.hint}`, /about 10 min .*only the newest messages would take about .*--tail/);
  });

  it("TL-5: reads little more than the tail from the store, also for a merge", async () => {
    await using stage = await start();
    const config = { ...shortWindow, max_age: 3_600e9, max_bytes: 200e6 };
    await stage.create("S", config);
    const messages = Array.from({ length: 1_000 }, () => ({ subject: "S.a", payload: randomBytes(60_000) }));
    for (let at = 0; at < messages.length; at += 100) await publishAll(stage.nc, messages.slice(at, at + 100));
    await createConsumer(stage.nc, "S", {
      durable_name: "worker",
      deliver_policy: "by_start_sequence",
      opt_start_seq: 990,
    });
    await answer(stage.nc, await fetchMessages(stage.nc, "S", "worker", 1));
    await sleep(1_200);
    await stage.expect(0, "backup");
    await using session = await openTestSession(stage.url);
    for (const ifExists of ["fail", "merge"] as const) {
      await remove(stage, "S");
      if (ifExists === "merge") await stage.create("S", config).then(() => stage.publish("S.a", "new", 1));
      let bytes = 0;
      const store = watchedStore(new DiskStore(stage.path("repository")), async (_request, read) => {
        const result = await read();
        bytes += result instanceof Uint8Array ? result.length : 0;
        return result;
      });
      const repository = await Repository.open(store, {});
      const purpose = ifExists === "merge" ? "merge" : "restore";
      const { results } = await restoreFromRepository({}, session, repository, {
        backups: { purpose, snapshot: "latest", streams: ["S"] },
        options: { choices: { ifExists, start: { tail: true } }, tool: "test" },
      });
      const [result] = results;
      assert.deepEqual([result?.status, (await stage.info("S")).state.first_seq], ["restored", 991]);
      assert.ok(bytes < 20e6, `${bytes} bytes of 60 MB were read with --if-exists ${ifExists}`);
    }
  });
});
