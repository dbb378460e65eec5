import assert from "node:assert/strict";
import { it } from "node:test";
import { CopiedOrders, numbered } from "../../../test/support/copied-orders.ts";
import { planOrders } from "../../../test/support/plan-orders.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { withMirrorAheadCheck } from "./mirror-ahead.ts";

const created = planOrders({});
const end = created.expected.streamLastSequence;

function check(
  originLastSequence: number | undefined,
  version: string,
  external: { api: string } | null = null,
): string {
  const plan = { ...created, warnings: [], config: { name: "ORDERS", mirror: { name: "ORIGIN", external } } };
  const { action, warnings } = withMirrorAheadCheck(
    plan,
    originLastSequence,
    parseServerVersion(version) ?? assert.fail(version),
  );
  return warnings.length > 0 ? "warn" : action;
}

it("refuses a mirror that would be ahead of its origin where the server corrupts it, and warns elsewhere", () => {
  assert.equal(check(end - 1, "2.12.8"), "refuse");
  assert.equal(check(end - 1, "2.12.9"), "warn");
  assert.equal(check(end, "2.12.8"), "create");
  assert.equal(check(undefined, "2.12.8"), "create");
  assert.equal(check(0, "2.12.8", { api: "$JS.hub.API" }), "create");
});

it("restores a lost mirror only together with its recreated origin", async () => {
  await using site = await CopiedOrders.start("2.10");
  const old = numbered("old", 5);
  await site.create("O");
  await site.create("M", { mirror: { name: "O" } });
  await site.publish("O.a", old);
  await site.holds("M", old);
  await site.backUp();
  for (const name of ["M", "O"]) await site.session.api.deleteStream(name);
  await site.create("O");
  for (const ifExists of ["fail", "merge"] as const) {
    const [result] = await site.restore(["M"], { ifExists, repository: site.repository });
    assert.deepEqual([result?.status, result?.plan?.refusals[0]?.code], ["refused", "mirror-ahead"], ifExists);
  }
  await site.restore(["O", "M"], { ifExists: "merge", repository: site.repository });
  for (const name of ["O", "M"]) await site.holds(name, old);
});
