import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { CopiedOrders, numbered } from "../../../../test/support/copied-orders.ts";

const old = numbered("old", 20);
const fresh = numbered("new", 5);
/** A source asks for its missing origin after 10 to 20 s. It repeats an unanswered request within 45 s. */
const askedMs = 23_000;
const repeatedMs = 45_000;

describe("a source in a cluster of 2.10 whose origin was missing for a while", { concurrency: true }, () => {
  for (const when of ["before", "during"]) {
    it(`gets no message twice if that was ${when} the restore`, async (t) => {
      await using site = await CopiedOrders.start("2.10", 3);
      const { api } = site.session;
      await site.create("ORDERS");
      await site.create("TOTALS", { sources: [{ name: "ORDERS" }] });
      await site.publish("ORDERS.a", old);
      await site.holds("TOTALS", old);
      await site.backUp();
      if (when === "before") await api.deleteStream("ORDERS").then(() => sleep(askedMs));
      else {
        // The copy is asked once more when its origin is deleted. A late answer stands in for a long transfer.
        const find = api.findStream.bind(api);
        t.mock.method(api, "findStream", async (name: string) => {
          const info = await find(name);
          if (name === "TOTALS" && !(await find("ORDERS"))) await sleep(askedMs);
          return info;
        });
      }
      const { plan, done } = await site.restored("ORDERS");
      await site.publish("ORDERS.a", fresh);
      await site.holds("TOTALS", [...old, ...fresh]);
      await sleep(repeatedMs);
      assert.deepEqual(await site.payloads("TOTALS"), [...old, ...fresh]);
      if (when === "before") assert.equal(plan.copies?.[0]?.reconnects, false);
      else assert.match(done.outcome.notes.join(), /"TOTALS" may take 2 minutes/);
    });
  }
});
