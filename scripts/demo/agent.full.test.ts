import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { connect } from "node:net";
import { it } from "node:test";
import type {
  AgentDocument,
  BackupsDocument,
  JobDocument,
  OverviewDocument,
  RestorePlanDocument,
  StreamDocument,
} from "../../src/web/server/api.ts";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { RunningDemo } from "../../test/support/page/running-demo.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";

/** Whether somebody listens at an address that the demo has printed. */
async function answers(address: string): Promise<boolean> {
  const socket = connect(Number(new URL(address).port), "127.0.0.1");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

it("npm run demo -- agent lets a person cause accidents and undo them on its page, and leaves nothing behind", async () => {
  await inTemporaryDirectory(async (directory) => {
    await using demo = new RunningDemo({ TMPDIR: directory });
    const page = await demo.page;
    const server = await demo.says(/nats:\S+/);
    await eventually(async () => {
      const { streams } = await demo.ask<OverviewDocument>("overview");
      assert.deepEqual(streams.map(({ stream }) => stream).sort(), ["KV_carts", "ORDERS", "PAYMENTS", "SENSORS"]);
    });
    const { consumers } = await demo.ask<StreamDocument>("streams/%24G/ORDERS");
    assert.deepEqual(
      consumers.map(({ name, undelivered }) => [name, undelivered >= 20_000]),
      [["billing", true]],
    );

    demo.type("purge\ndelete");
    await demo.says(/Deleted PAYMENTS/);
    assert.equal((await demo.ask<AgentDocument>("backups", {})).backups?.isRunning, true);
    await eventually(async () => {
      assert.equal((await demo.ask<OverviewDocument>("overview")).headline[0], "Data loss in 2 streams.");
    });
    const { backups } = await demo.ask<BackupsDocument>("backups");
    assert.match(backups.flatMap(({ notes }) => notes).join(), /PAYMENTS/);

    const request = { account: "$G", stream: "ORDERS", others: ["PAYMENTS", "SENSORS"], at: null, merge: true };
    const { plan, confirm, refusals, warnings, command } = await demo.ask<RestorePlanDocument>("restore/plan", request);
    assert.deepEqual([confirm, refusals], ["3 streams", []]);
    assert.notEqual(plan, "", warnings.join());
    assert.match(command, /^relight restore latest '\$G\/ORDERS' '\$G\/PAYMENTS' '\$G\/SENSORS' --if-exists merge/);
    const { id } = await demo.ask<JobDocument>("restore", { plan, confirm });
    await eventually(async () => {
      const job = await demo.ask<JobDocument>(`jobs/${id}`);
      assert.deepEqual([job.state, job.text], ["done", "2 streams restored."], JSON.stringify(job));
    });
    {
      await using session = await openTestSession(server);
      assert.ok((await session.api.streamInfo("ORDERS")).state.messages >= 20_000);
      await session.api.streamInfo("PAYMENTS");
    }

    assert.deepEqual(await demo.stop(), [0, null]);
    assert.deepEqual([await answers(page), await answers(server)], [false, false]);
    assert.deepEqual(readdirSync(directory), []);
  });
});
