import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { headers } from "@nats-io/nats-core";
import { CopiedOrders, numbered } from "../../test/support/copied-orders.ts";
import { eventually } from "../../test/support/eventually.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { RelightError } from "../errors.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { isDetached, reconnectSources, withoutSources } from "../jetstream/copies/detach-sources.ts";
import { directorySources } from "../source/directory-source.ts";

const old = numbered("old", 20);
const lost = numbered("lost", 10);
const fresh = numbered("new", 15);

describe("a restore into a running system", () => {
  let site: CopiedOrders;
  before(async () => {
    site = await CopiedOrders.start("2.15");
  });
  after(() => site[Symbol.asyncDispose]());

  it("continues after the sequences that copies have seen, and names the copies", async () => {
    await site.create("ORDERS");
    await site.create("OTHER");
    await site.create("STANDBY", { mirror: { name: "ORDERS" } });
    await site.create("TOTALS", { sources: [{ name: "ORDERS" }, { name: "OTHER" }] });
    await site.publish("ORDERS.a", old);
    await site.backUp();
    await site.publish("ORDERS.a", lost);
    for (const copy of ["STANDBY", "TOTALS"]) await site.holds(copy, [...old, ...lost]);
    const other = numbered("other", 40);
    await site.publish("OTHER.a", other);
    await site.holds("TOTALS", [...old, ...lost, ...other]);
    const { config } = await site.session.api.streamInfo("TOTALS");

    const { plan, done } = await site.restored("ORDERS");
    assert.deepEqual([done.info.state.messages, done.info.state.last_seq], [20, 30]);
    assert.deepEqual(
      plan.copies?.map(({ stream, seen, isExact, continuesAt }) => [stream, seen, isExact, continuesAt]),
      [
        ["STANDBY", 30, true, 31],
        ["TOTALS", 30, true, 31],
      ],
    );
    assert.match(plan.warnings.join("\n"), /mirror "STANDBY" will keep .* up to sequence 30.* resume at sequence 31/);
    await site.publish("ORDERS.a", fresh);
    await site.holds("TOTALS", [...old, ...lost, ...other, ...fresh]);
    assert.deepEqual((await site.session.api.streamInfo("TOTALS")).config, config);
  });

  it("does not count a copy that is replaced in the same run", async () => {
    const results = await site.restore(["ORDERS", "STANDBY", "TOTALS"], { dryRun: true });
    const plan = results.find(({ stream }) => stream === "ORDERS")?.plan;
    assert.deepEqual([plan?.copies, plan?.expected.streamLastSequence], [undefined, 20]);
  });

  it("raises the last sequence of an archive, and keeps a source from starting again", async () => {
    const { session } = site;
    await site.create("MEMORY", { storage: "memory" });
    await site.create("SUMS", { sources: [{ name: "MEMORY" }] });
    await site.publish("MEMORY.a", old);
    const directory = join(site.home, "MEMORY");
    await backupStream(session, { stream: "MEMORY", directory, tool: "test" });
    await site.publish("MEMORY.a", lost);
    await site.holds("SUMS", [...old, ...lost]);
    const { plan } = await site.restored("ORDERS", { sources: directorySources(await readBackup(directory)) });
    assert.deepEqual([plan.copies?.[0]?.startSequence, plan.leaving], [31, { messages: 10, notBackedUp: 10 }]);
    await site.publish("MEMORY.a", fresh);
    await site.holds("SUMS", [...old, ...lost, ...fresh]);
  });

  it("keeps a source from starting again that has met an empty stream of its origin's name", async (t) => {
    const { api } = site.session;
    await site.create("WIPED");
    await site.create("ALL", { sources: [{ name: "WIPED" }] });
    await site.publish("WIPED.a", old);
    await site.holds("ALL", old);
    await site.backUp();
    await api.deleteStream("WIPED");
    await site.create("WIPED");
    // The source learns that its origin is another stream, forgets its position, and retries after 2 s.
    await reconnectSources(api, (await api.streamInfo("ALL")).config, () => true);
    const update = api.updateStream.bind(api);
    t.mock.method(api, "updateStream", async (config: StreamConfig) => {
      // That retry wins the race against the restore's own reconnection.
      if (isDetached(config))
        await eventually(async () => {
          const [link] = (await api.streamInfo("ALL")).sources as readonly { readonly active: number }[];
          assert.ok(link && link.active >= 0);
        });
      return await update(config);
    });
    const { plan } = await site.restored("WIPED");
    await site.publish("WIPED.a", fresh);
    await site.holds("ALL", [...old, ...fresh]);
    assert.equal(plan.copies?.[0]?.startSequence, 21);
  });

  it("attaches a source again that a killed run left detached", async () => {
    const { api } = site.session;
    await site.create("LEFT", { sources: [{ name: "OTHER" }] });
    const { config } = await api.streamInfo("LEFT");
    await api.updateStream(withoutSources(config, () => true));
    const [result] = await site.restore(["OTHER"], { ifExists: "fail" });
    assert.equal(result?.status, "refused");
    assert.deepEqual((await api.streamInfo("LEFT")).config, config);
  });

  it("counts the live messages that leave, and those that no backup has", async () => {
    const { api } = site.session;
    const leaving = async (snapshot: string): Promise<unknown> => {
      const [result] = await site.restore(["LOG"], { snapshot, dryRun: true });
      assert.ok(result?.status === "planned" && !result.isVerified);
      return result.plan.leaving;
    };
    await site.create("LOG");
    await site.publish("LOG.a", old);
    await site.backUp();
    const first = (await site.repository.snapshots()).at(-1)?.id ?? "";
    await site.publish("LOG.a", lost);
    await site.backUp();
    await site.publish("LOG.a", fresh);
    for (const seq of [3, 25, 40]) await api.request("STREAM.MSG.DELETE.LOG", { seq });
    assert.deepEqual(await leaving(first), { messages: 23, notBackedUp: 14 });
    assert.deepEqual(await leaving("latest"), { messages: 14, notBackedUp: 14 });

    // Other messages get the sequences from 21 on, and then those from 1 on.
    await site.restored("LOG", { snapshot: first });
    await site.publish("LOG.a", fresh);
    assert.deepEqual(await leaving("latest"), { messages: 15, notBackedUp: 15 });
    await api.deleteStream("LOG");
    await site.create("LOG");
    await site.publish("LOG.a", lost);
    assert.deepEqual(await leaving("latest"), { messages: 10, notBackedUp: 10 });
  });

  it("puts a stream back from its safety snapshot if the replacement fails", async () => {
    await site.create("BACK");
    await site.publish("BACK.a", old);
    await site.backUp();
    await site.publish("BACK.a", lost);
    const [result] = await site.restore(["BACK"], {
      repository: site.repository,
      safetySnapshot: true,
      onEvent: ({ kind }) => {
        if (kind === "sending") throw new RelightError("RESTORE_FAILED", "stopped by the test");
      },
    });
    assert.match(result && "error" in result ? result.error.message : "", /rolled back to its original state$/);
    assert.deepEqual(await site.payloads("BACK"), [...old, ...lost]);
  });

  it("counts the keys of a bucket", async () => {
    await site.create("KV_conf", { subjects: ["$KV.conf.>"], max_msgs_per_subject: 5 });
    for (const key of ["db.host", "theme", "lang", "gone"]) await site.publish(`$KV.conf.${key}`, ["1", "2"]);
    const marker = headers();
    marker.set("KV-Operation", "DEL");
    await site.session.api.connection.request("$KV.conf.gone", "", { headers: marker, timeout: 20_000 });
    await site.backUp();
    await site.publish("$KV.conf.new", ["1"]);
    const { plan } = await site.restored("KV_conf", { cut: { select: { subjects: ["$KV.conf.db.>"] } } });
    const keys = { live: 4, leaving: 3, notBackedUp: 1, names: ["lang", "new", "theme"] };
    assert.deepEqual(plan.leaving, { messages: 8, notBackedUp: 1, keys });
    assert.match(plan.warnings.join("\n"), /3 of 4 keys: .*\(1 not in the latest backup\)\. Use --if-exists merge/);
  });
});
