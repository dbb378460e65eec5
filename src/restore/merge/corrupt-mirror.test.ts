import assert from "node:assert/strict";
import { it } from "node:test";
import { CopiedOrders, numbered } from "../../../test/support/copied-orders.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { isCorruptMirror } from "../../jetstream/copies/corrupt-mirror.ts";
import { Accidents } from "../choose/find-accidents.ts";
import { mergePlanLines } from "./report/merge-report.ts";
import { block } from "./report/plan-lines.ts";

it("merges the origin of a corrupt mirror, and prints a remedy that restores the mirror", async () => {
  await using site = await CopiedOrders.start("2.11");
  const { api } = site.session;
  const [old, recent] = [numbered("old", 20), numbered("new", 3)];
  await site.create("O");
  await site.create("M", { mirror: { name: "O" } });
  await site.publish("O.a", old);
  await site.holds("M", old);
  await createConsumer(api.connection, "M", { durable_name: "reader", deliver_policy: "new" });
  await site.backUp();
  await api.deleteStream("O");
  await site.create("O");
  await site.publish("O.a", recent);
  // The mirror is corrupted once it notices the missing heartbeats and reconnects.
  await eventually(async () => assert.ok(isCorruptMirror(await api.streamInfo("M"))), 100);

  const listing = await (await Accidents.open(site.repository, site.session)).all();
  assert.deepEqual(
    [
      listing.streams.map(({ stream }) => stream),
      listing.damaged.map(({ stream, error }) => `${stream} ${error.code}`),
    ],
    [["O"], ["M MIRROR_CORRUPT"]],
  );

  const merge = { ifExists: "merge", repository: site.repository } as const;
  const remedy = /nats stream rm M.*relight undo M/;
  const [alone] = await site.restore(["O"], { ...merge, dryRun: true });
  assert.match(String(alone?.plan?.warnings), remedy);
  assert.doesNotMatch(String(alone?.plan?.warnings), /in one run/);

  const results = await site.restore(["O", "M"], merge);
  const statuses = Object.fromEntries(results.map(({ stream, status }) => [stream, status]));
  assert.deepEqual(statuses, { O: "restored", M: "failed" });
  const [error] = results.flatMap((result) => ("error" in result ? result.error : []));
  assert.equal(error?.code, "MIRROR_CORRUPT", error?.message);
  assert.match(String(error?.hint), remedy);
  // The status repeats the hint that a snapshot has stored.
  const { snapshot } = await backupToRepository(site.repository, site.session, { tool: "test" });
  assert.match(String(snapshot.unexpected.find(({ stream }) => stream === "M")?.hint), remedy);

  await api.deleteStream("M");
  const { plan } = await site.restored("M", merge);
  const text = block(mergePlanLines(plan, plan.merge ?? assert.fail()));
  assert.match(text, /"reader".*\n.*copies from its origin again may be delivered twice/);
  assert.doesNotMatch(text, /No messages will be delivered twice/);
  for (const name of ["O", "M"]) await site.holds(name, [...old, ...recent]);
});
