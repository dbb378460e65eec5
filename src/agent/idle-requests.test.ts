import assert from "node:assert/strict";
import { it } from "node:test";
import { countRequests, IdleAgent } from "../../test/support/idle-agent.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import { readSites, writeSite } from "../repository/sites/site-list.ts";

const minuteMs = 60_000;
/** A minute, and one look of the scheduler and of the alarms. */
const noticedWithinMs = minuteMs + 4_000;

/** Returns soon after a backup, so that the next one is minutes away and finds nothing for the test. */
async function becomeQuiet(agent: IdleAgent): Promise<void> {
  for (let backups = 0; backups < 8; backups++) {
    while (!countRequests(await agent.run(10_000)).byKind.has("PUT snapshots/"));
    const { byKind } = countRequests(await agent.run(noticedWithinMs));
    if (byKind.has("LIST reports/") && !byKind.has("LIST confirmations/")) return;
  }
  assert.fail("the agent keeps listing all folders");
}

it("an idle agent makes at most 16,500 requests a day beside those for the lease", widens, async () => {
  await using agent = await IdleAgent.start();
  await becomeQuiet(agent);
  const { byKind, others } = countRequests(await agent.run(30 * minuteMs));
  assert.equal(byKind.get("PUT snapshots/"), 6);
  assert.ok(others * 48 <= 16_500, JSON.stringify([...byKind]));
});

it("a quiet agent reads another host's report within a minute, and then all folders for a while", async () => {
  await using agent = await IdleAgent.start();
  await becomeQuiet(agent);
  await reportOf(await agent.open(), "backup-request", {});
  await agent.run(noticedWithinMs);
  assert.ok(agent.view.facts.newest["backup-request"]);
  assert.ok(countRequests(await agent.run(noticedWithinMs)).byKind.has("LIST confirmations/"));
});

it("a quiet agent reads another host's note about the site within a minute", widens, async () => {
  await using agent = await IdleAgent.start();
  await becomeQuiet(agent);
  const other = await agent.open();
  const [site = assert.fail()] = await readSites(other);
  const { version } = await writeSite(other, site);
  await agent.run(noticedWithinMs);
  assert.equal(agent.view.facts.standing?.site?.version, version);
});

it("a quiet agent reads another host's backup within a minute, and looks for a follower", async () => {
  await using agent = await IdleAgent.start();
  await becomeQuiet(agent);
  await agent.story.nc.request("orders", "two");
  await backupToRepository(await agent.open(), agent.story.session, { tool: "test" });
  const { byKind } = countRequests(await agent.run(noticedWithinMs));
  assert.equal(agent.view.facts.streams[0]?.messages, 2);
  assert.deepEqual([byKind.has("LIST confirmations/"), byKind.has("PUT snapshots/")], [true, false]);
});

it(
  "RP-131: a quiet agent notices a rollback within a minute, and its next backups keep the alarm",
  widens,
  async () => {
    await using agent = await IdleAgent.start();
    await becomeQuiet(agent);
    const repository = await agent.open();
    const { id } = (await repository.snapshots()).at(-1) ?? assert.fail();
    for (const folder of ["snapshots", "receipts"]) await repository.deleting.delete(`${folder}/${id}`);
    for (const waitMs of [noticedWithinMs, 10 * minuteMs]) {
      await agent.run(waitMs);
      assert.deepEqual(
        agent.view.facts.newest.alarms?.content.lasting.map((alarm) => alarm.id),
        ["missing-snapshots"],
      );
    }
  },
);

it("a quiet agent notices within a minute that the bucket was emptied", async () => {
  await using agent = await IdleAgent.start();
  await becomeQuiet(agent);
  const { deleting, store } = await agent.open();
  for (const { name } of await store.list("")) if (!name.startsWith("leases/")) await deleting.delete(name);
  await agent.run(noticedWithinMs);
  assert.equal(agent.view.trouble?.code, "REPOSITORY_NOT_FOUND");
});
