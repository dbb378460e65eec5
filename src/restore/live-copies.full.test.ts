import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CopiedOrders, numbered } from "../../test/support/copied-orders.ts";
import { eventually } from "../../test/support/eventually.ts";

const old = numbered("old", 20);
const lost = numbered("lost", 10);
const fresh = numbered("new", 15);

for (const version of ["2.10", "2.14", "2.15"]) {
  describe(`copies of a restored stream on ${version}`, { concurrency: true }, () => {
    for (const replicas of [1, 3] as const) {
      it(`get each new message once, with R${replicas}`, async (t) => {
        await using site = await CopiedOrders.start(version, replicas);
        const { api } = site.session;
        const origins = ["REPLACED", "DELETED"];
        for (const name of origins) {
          await site.create(name);
          await site.create(`${name}_MIRROR`, { mirror: { name } });
          await site.create(`${name}_TOTALS`, { sources: [{ name }] });
          await site.create(`${name}_PURGED`, { sources: [{ name }] });
          await site.publish(`${name}.a`, old);
        }
        await site.backUp();
        for (const name of origins) {
          await site.publish(`${name}.a`, lost);
          for (const copy of ["MIRROR", "TOTALS", "PURGED"]) await site.holds(`${name}_${copy}`, [...old, ...lost]);
          await api.request(`STREAM.PURGE.${name}_PURGED`);
        }
        await api.deleteStream("DELETED");
        const follow = async (name: string): Promise<void> => {
          const { done } = await site.restored(name);
          // Relight does not wait for a mirror that is slow to go on. This test does.
          assert.deepEqual(
            done.outcome.notes.filter((note) => !/still has opt_start_seq|resumed copying/.test(note)),
            [],
          );
          assert.equal(done.info.state.last_seq, 30);
          await site.publish(`${name}.a`, fresh);
          const since = Date.now();
          for (const copy of ["TOTALS", "MIRROR", "PURGED"]) {
            await site.holds(`${name}_${copy}`, copy === "PURGED" ? fresh : [...old, ...lost, ...fresh]);
            t.diagnostic(`${name}_${copy} had them after ${Date.now() - since} ms`);
          }
        };
        await Promise.all(origins.map(follow));
      });
    }
  });
}

it("a new leader of a sourcing stream on 2.15 copies nothing again, also before a new message has come", async () => {
  await using site = await CopiedOrders.start("2.15", 3);
  const { api } = site.session;
  await site.create("ORDERS");
  await site.create("TOTALS", { sources: [{ name: "ORDERS" }] });
  await site.publish("ORDERS.a", old);
  await site.holds("TOTALS", old);
  await site.backUp();
  await site.restored("ORDERS");
  const { cluster } = await api.streamInfo("TOTALS");
  await api.request("STREAM.LEADER.STEPDOWN.TOTALS");
  await eventually(async () =>
    assert.notEqual((await api.streamInfo("TOTALS")).cluster?.leader ?? cluster?.leader, cluster?.leader),
  );
  await site.publish("ORDERS.a", fresh);
  await site.holds("TOTALS", [...old, ...fresh]);
});
