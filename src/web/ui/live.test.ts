import assert from "node:assert/strict";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { safe } from "../../../test/support/page/scenes.ts";
import { StandInServer } from "../../../test/support/page/stand-in-server.ts";
import { openModeStep } from "../../../test/support/page/views.ts";
import type { ClusterDocument, RestoreRequest, StreamDocument } from "../server/api.ts";

it("an open page stays true while things change behind it", async (t) => {
  await using server = await StandInServer.start(safe);
  await using browser = await openBrowser();
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  const announceChange = async (): Promise<void> => {
    await eventually(() => assert.ok(server.events.isHeard));
    server.events.send("overview", {});
  };

  await t.test("a new backup does not discard the plan that a person is confirming", async () => {
    await page.goto(`${server.address}#/streams/APP/ORDERS`);
    await openModeStep(page);
    await page.getByRole("button", { name: "Show the plan" }).click();
    await page.getByLabel("to confirm").fill("ORD");
    const [order = assert.fail("no plan was requested")] = server.orders;
    assert.equal(
      (order.body as RestoreRequest).at,
      null,
      "a time would cut off the last messages of the newest backup",
    );
    const stream = safe["GET streams/APP/ORDERS"] as StreamDocument;
    const row = { ...stream.row, safeUntil: new Date().toISOString(), messages: 777_777 };
    server.answers = { ...safe, "GET streams/APP/ORDERS": { ...stream, row } };
    await announceChange();
    await page.getByText("777,777").waitFor();
    assert.equal(await page.getByLabel("to confirm").inputValue(), "ORD");
  });

  await t.test("healthy servers do not hide a critical finding", async () => {
    const cluster = safe["GET cluster"] as ClusterDocument;
    const servers = cluster.servers.map((one) => ({ ...one, state: "safe" }));
    server.answers = {
      ...safe,
      "GET cluster": { ...cluster, servers },
      "GET cluster-picture": { servers, ageMs: 0, revision: 1 },
    };
    await page.getByRole("link", { name: "Cluster" }).click();
    await page.getByRole("heading", { name: /^Critical: All \d servers are healthy. Some findings/ }).waitFor();
  });

  await t.test("nothing is called safe once the agent stops answering", async () => {
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByRole("heading", { name: /^OK: 38 streams/ }).waitFor();
    await page.route("**/api/overview", (route) => route.abort());
    await announceChange();
    await page.getByRole("heading", { name: /^Critical: Relight is not responding/ }).waitFor();
    await eventually(async () => assert.equal(await page.title(), "Unknown · prod-eu · Relight"));
  });
});
