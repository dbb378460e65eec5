import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, it } from "node:test";
import { RawBucket } from "../../../../test/support/bucket-clients.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { openTestSession } from "../../../../test/support/open-test-session.ts";
import { PageClient } from "../../../../test/support/page-client.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { readStream } from "../../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../../test/support/repository-story.ts";
import { createConsumer, createStream, purgeStream } from "../../../../test/support/stream-setup.ts";
import { widens } from "../../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../../test/support/undo-scene.ts";
import { guardedStore, readOnlyStore } from "../../../repository/store/guarded-store.ts";
import type {
  BackupsDocument,
  ErrorDocument,
  JobDocument,
  OverviewDocument,
  RestorePlanDocument,
  StreamDocument,
} from "../api.ts";
import { listChanges } from "./change-log.ts";

describe("a restore on the page", () => {
  it("is planned, confirmed, carried out and written down, and refused where the command refuses it", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server, repository } = story;
    process.env.XDG_STATE_HOME = server.path("state");
    await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 30);
    await story.backUp();
    const at = await story.moment();
    await story.publish("ORDERS", 12);
    await story.backUp();
    await using page = await PageClient.ofStory(story, ["restore"]);
    const plan = (request: object): Promise<RestorePlanDocument> =>
      page.post("/api/restore/plan", { account: "$G", stream: "ORDERS", at, ...request });

    const refused = await plan({});
    assert.match(refused.refusals[0]?.text ?? "", /^Stream "ORDERS" already exists$/);
    assert.match(refused.refusals[0]?.hint ?? "", /--if-exists/);
    const newest = await plan({ as: "ALL", at: null });
    assert.match(newest.steps[0] ?? "", /restore 42 messages$/);
    assert.doesNotMatch(newest.command, /--at/);
    const copy = await plan({ as: "ORDERS_COPY" });
    assert.deepEqual([copy.refusals, copy.confirm], [[], "ORDERS_COPY"]);
    assert.match(copy.steps[0] ?? "", /^Create ORDERS_COPY in account \$G, and restore 30 messages$/);
    assert.equal(
      copy.command,
      `relight restore latest '$G/ORDERS' --at ${at} --as ORDERS_COPY -r ${story.store.address}`,
    );

    const { plan: id } = copy;
    await page.post("/api/restore", { plan: id, confirm: "ORDERS" }, 400);
    const { text, steps, target } = await page.ended(
      await page.post<JobDocument>("/api/restore", { plan: id, confirm: "ORDERS_COPY" }),
    );
    assert.equal(text, "Restored 30 messages to ORDERS_COPY.");
    assert.deepEqual(target, ["Target: account $G"]);
    assert.deepEqual(new Set(steps.map(({ state }) => state)), new Set(["done"]));
    assert.equal((await readStream(server.nc, "ORDERS_COPY")).messages.length, 30);
    const again = await page.post<ErrorDocument>("/api/restore", { plan: id, confirm: "ORDERS_COPY" }, 409);
    assert.equal(again.code, "PLAN_OUTDATED");

    const replacing = await plan({ replace: true });
    const replaced = await page.ended(
      await page.post<JobDocument>("/api/restore", { plan: replacing.plan, confirm: "ORDERS" }),
    );
    assert.match(replaced.text, /^Restored 30 messages to ORDERS\. Saved the previous state as snapshot \d{8}T/);
    assert.equal((await readStream(server.nc, "ORDERS")).messages.length, 30);

    const [back, inBackup] = replaced.summary ?? [];
    assert.deepEqual(back, { title: "Restored", items: [{ text: "ORDERS: 30 messages." }] });
    assert.ok(
      inBackup?.items[0]?.command?.endsWith(`side-by-side -r ${story.store.address}`),
      JSON.stringify(inBackup),
    );

    const first = "Restore ORDERS as ORDERS_COPY";
    const second = "Restore ORDERS (replace)";
    // The end is written down a moment after the page shows it.
    await eventually(async () => {
      const changes = (await listChanges(repository)).map(({ user, what, state }) => `${user}: ${what}: ${state}`);
      assert.deepEqual(changes, [
        `alice: ${first}: begun`,
        `alice: ${first}: done`,
        `alice: ${second}: begun`,
        `alice: ${second}: done`,
      ]);
    });
    assert.deepEqual(readdirSync(server.path("state/relight/owed")), []);
  });

  it("lists a deleted consumer without an alarm, and puts it back", widens, async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server } = story;
    process.env.XDG_STATE_HOME = server.path("state");
    const scene = await new UndoScene("ORDERS", server.session, story.repository).create();
    await createConsumer(server.nc, "ORDERS", { durable_name: "ship" });
    const texts = await scene.publish(10);
    await scene.consume("ship", 6);
    await story.backUp();
    await server.session.api.request("CONSUMER.DELETE.ORDERS.ship");
    await story.backUp();
    await using page = await PageClient.ofStory(story, ["restore"]);
    const listed = async (): Promise<string[]> =>
      (await page.get<StreamDocument>("/api/streams/%24G/ORDERS")).lostConsumers.map(({ name }) => name);
    assert.deepEqual([await listed(), (await page.get<OverviewDocument>("/api/overview")).alarms], [["ship"], []]);
    const request = { account: "$G", stream: "ORDERS", consumer: "ship" };
    const { plan, command } = await page.post<RestorePlanDocument>("/api/undo/plan", request);
    assert.equal(command, `relight undo '$G/ORDERS' --consumer ship -r ${story.store.address}`);
    await page.ended(await page.post<JobDocument>("/api/restore", { plan, confirm: "ORDERS" }));
    assert.deepEqual([await scene.consumeAll("ship", 4), await listed()], [texts.slice(6), []]);
  });

  it("undoes a loss, which ends its alarm and is in the timeline, and merges", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server } = story;
    process.env.XDG_STATE_HOME = server.path("state");
    await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 30);
    await story.backUp();
    const at = await story.moment();
    await purgeStream(server.nc, "ORDERS");
    await story.publish("ORDERS", 12);
    await story.backUp();
    await using page = await PageClient.ofStory(story, ["restore"]);
    const stream = { account: "$G", stream: "ORDERS" };
    const alarms = async (): Promise<number> => (await page.get<OverviewDocument>("/api/overview")).alarms.length;
    const carryOut = async ({ plan }: RestorePlanDocument): Promise<string> =>
      (await page.ended(await page.post<JobDocument>("/api/restore", { plan, confirm: "ORDERS" }))).text;
    assert.equal(await alarms(), 1);
    const undo = await page.post<RestorePlanDocument>("/api/undo/plan", stream);
    assert.match(undo.warnings.join(" "), /Publishes will be rejected/);
    assert.doesNotMatch(undo.steps.join(" "), /rejected|will be lost|warning/);
    assert.match(undo.steps.join(" "), /^30 messages will be restored \(sequences 1 to 30\)\. 12 /);
    assert.equal(undo.command, `relight undo '$G/ORDERS' -r ${story.store.address}`);
    assert.match(await carryOut(undo), /Restored 30 messages .*\(42 in total\)\..* safety backup/);
    assert.equal(await alarms(), 0);
    const { events } = await page.get<StreamDocument>("/api/streams/%24G/ORDERS");
    assert.match(events.find(({ kind }) => kind === "restored")?.text ?? "", /^30 messages merged/);
    assert.equal((await page.post<RestorePlanDocument>("/api/undo/plan", stream)).refusals.length, 1);

    await purgeStream(server.nc, "ORDERS", { seq: 11 });
    const merge = await page.post<RestorePlanDocument>("/api/restore/plan", { ...stream, at, merge: true });
    assert.match(merge.command, /--if-exists merge/);
    await carryOut(merge);
    assert.equal((await readStream(server.nc, "ORDERS")).messages.length, 42);
  });

  it("leaves a key deleted that was deleted after the loss, as the command does", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc } = story.server;
    process.env.XDG_STATE_HOME = story.server.path("state");
    const config = { name: "KV_conf", subjects: ["$KV.conf.>"], max_msgs_per_subject: 1, allow_msg_ttl: true };
    await createStream(nc, config);
    const put = (...keys: readonly string[]) =>
      publishAll(
        nc,
        keys.map((key) => ({ subject: `$KV.conf.${key}`, payload: key })),
      );
    await put("kept", "revoked");
    await story.backUp();
    await story.server.session.api.deleteStream("KV_conf");
    await createStream(nc, config);
    await put("newer");
    await publishAll(nc, [{ subject: "$KV.conf.revoked", payload: "", headers: [["KV-Operation", "DEL"]] }]);
    await story.backUp();
    // As when the marker expires. Now only the last backup knows of the deletion.
    await purgeStream(nc, "KV_conf", { filter: "$KV.conf.revoked" });

    await using page = await PageClient.ofStory(story, ["restore"]);
    const { plan } = await page.post<RestorePlanDocument>("/api/undo/plan", { account: "$G", stream: "KV_conf" });
    await page.ended(await page.post<JobDocument>("/api/restore", { plan, confirm: "KV_conf" }));
    const values = await new UndoScene("KV_conf", story.server.session, story.repository).texts();
    assert.deepEqual(values, ["newer", "kept"]);
  });

  it("is only a plan where nobody may restore, and a command where no server answers", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.backUp();
    const request = { account: "$G", stream: "ORDERS", at: await story.moment(), as: "COPY" };
    await using page = await PageClient.ofStory(story);
    const { plan } = await page.post<RestorePlanDocument>("/api/restore/plan", request);
    const refusal = await page.post<ErrorDocument>("/api/restore", { plan, confirm: "COPY" }, 403);
    assert.equal(refusal.code, "NOT_ALLOWED");
    await page.post("/api/restore/plan", { ...request, as: "A.B" }, 400);
    await page.post("/api/restore/plan", { ...request, stream: "NONE" }, 404);

    await story.server.server.stop();
    const { refusals, warnings, command } = await page.post<RestorePlanDocument>("/api/restore/plan", request);
    assert.deepEqual([refusals, warnings.length], [[], 1]);
    assert.match(command, /^relight restore latest '\$G\/ORDERS' --at .* --as COPY/);
  });

  it("plans without a write, and says why a merge leaves an overwritten key", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, server } = story.server;
    const bucket = await RawBucket.create(nc, "conf");
    await bucket.putAll({ mode: "old", size: "old" });
    await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 30);
    await story.backUp();
    const at = await story.moment();
    await purgeStream(nc, "ORDERS");
    await story.backUp();
    await bucket.put("mode", "new");
    const tried: string[] = [];
    const store = guardedStore(readOnlyStore(story.store), async (name) => void tried.push(name));
    await using page = await PageClient.open(story.repository.through(store), {
      openAccount: () => openTestSession(server.url),
    });
    const plan = async (kind: string, request: object): Promise<string> => {
      const { refusals, steps } = await page.post<RestorePlanDocument>(`/api/${kind}/plan`, {
        account: "$G",
        stream: "KV_conf",
        ...request,
      });
      return (refusals.length > 0 ? refusals.map(({ text }) => text) : steps).join(" ");
    };

    assert.match(await plan("undo", { stream: "ORDERS" }), /^30 messages will be restored/);
    assert.match(await plan("undo", { to: at, key: "mode" }), /1 key will be reverted: mode \(changed 20.* UTC\)/);
    assert.match(await plan("undo", { to: at, key: "size" }), /^Nothing has changed/);
    assert.match(await plan("restore", { at, replace: true }), /restore 2 messages/);
    for (const request of [{ at }, { at: null }, { at: null, others: ["ORDERS"] }])
      assert.match(
        await plan("restore", { ...request, merge: true }),
        /1 key differs from the backup|1 key.*modified after the backup/,
      );
    assert.match(await plan("undo", {}), /^1 key differs from the backup/);
    const stream = "streams/%24G/KV_conf";
    for (const view of ["overview", "backups", "drills", stream, `${stream}/messages`, `${stream}/values?name=mode`])
      await page.get(`/api/${view}`);
    assert.deepEqual(tried, []);
  });

  it("replaces several streams in one run, as they were at a moment", widens, async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server } = story;
    process.env.XDG_STATE_HOME = server.path("state");
    for (const name of ["A", "B"]) {
      await createStream(server.nc, { name, subjects: [`${name}.>`] });
      await story.publish(name, 3);
    }
    await story.backUp();
    await using page = await PageClient.ofStory(story, ["restore"]);
    const at = (await page.get<BackupsDocument>("/api/backups")).backups[0]?.at;
    await story.publish("A", 2);
    await story.backUp();
    await server.session.api.request("STREAM.DELETE.B");
    const request = { account: "$G", stream: "A", others: ["B"], at };
    const refused = await page.post<RestorePlanDocument>("/api/restore/plan", request);
    assert.deepEqual(
      refused.refusals.map(({ text }) => text),
      ['A: Stream "A" already exists'],
    );
    const { plan, confirm } = await page.post<RestorePlanDocument>("/api/restore/plan", { ...request, replace: true });
    const { text, steps } = await page.ended(await page.post<JobDocument>("/api/restore", { plan, confirm }));
    assert.equal(text, "2 streams restored.");
    assert.match(steps[0]?.note ?? "", /^Restored 3 messages to A\. .* safety backup/);
    for (const name of ["A", "B"]) assert.equal((await readStream(server.nc, name)).messages.length, 3);
    await page.post("/api/backups", {}, 403);
  });
});
