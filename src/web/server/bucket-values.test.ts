import assert from "node:assert/strict";
import { it } from "node:test";
import { RawBucket, RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { PageClient } from "../../../test/support/page-client.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import type { JobDocument, OverviewDocument, RestorePlanDocument, ValuesDocument } from "./api.ts";

it("the page takes a key or a bucket back to a moment, downloads an object, and appends", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { nc, session } = story.server;
  const bucket = await RawBucket.create(nc, "conf", { max_msgs_per_subject: 1 });
  const store = await RawObjectStore.create(nc, "docs");
  const orders = await new UndoScene("ORDERS", session, story.repository).create();
  const texts = await orders.publish(20);
  const moments: string[] = [];
  for (const version of ["first", "second"]) {
    await bucket.putAll({ host: `${version} host`, port: `${version} port` });
    await store.put("reports/a.html", `<p>${version} report</p>`);
    await story.backUp();
    moments.push(await story.moment());
  }
  await using client = await PageClient.ofStory(story, ["restore"]);
  const account = (await client.get<OverviewDocument>("/api/overview")).streams[0]?.account ?? "";
  const streams = `/api/streams/${encodeURIComponent(account)}`;
  const undo = async (request: object): Promise<RestorePlanDocument> => {
    const plan = await client.post<RestorePlanDocument>("/api/undo/plan", { account, ...request });
    assert.deepEqual(plan.refusals, []);
    assert.equal((await client.ended(await client.post<JobDocument>("/api/restore", plan))).state, "done");
    return plan;
  };

  const { values } = await client.get<ValuesDocument>(`${streams}/KV_conf/values?name=host`);
  assert.deepEqual(
    values.map(({ text }) => text),
    ["second host", "first host"],
  );
  assert.match((await undo({ stream: "KV_conf", to: moments[0], key: "host" })).command, /undo .*--at \S+ --key host/);
  assert.deepEqual(await bucket.values(), { host: "first host", port: "second port" });
  await undo({ stream: "KV_conf", to: moments[0] });
  assert.deepEqual(await bucket.values(), { host: "first host", port: "first port" });

  await purgeStream(nc, "ORDERS");
  assert.equal((await undo({ stream: "ORDERS", append: true })).appends, true);
  assert.deepEqual([await orders.texts(), (await orders.stored())[0]?.seq], [texts, 21]);

  await using open = await PageClient.ofStory(story);
  await using browser = await openBrowser();
  const page = await browser.newPage({ viewport: { width: 1400, height: 1400 } });
  page.setDefaultTimeout(120_000);
  await page.goto(open.url);
  await page.getByRole("link", { name: "OBJ_docs" }).first().click();
  await page.locator("summary", { hasText: "reports/a.html" }).click();
  await page.getByRole("button", { name: "Show history" }).click();
  const oldest = page.getByRole("list", { name: "Values of reports/a.html" }).getByRole("listitem").last();
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    oldest.getByRole("link", { name: "Download" }).click(),
  ]);
  const content = Buffer.concat(await Array.fromAsync(await download.createReadStream())).toString();
  assert.deepEqual([download.suggestedFilename(), content], ["a.html", "<p>first report</p>"]);
  await oldest.getByRole("button", { name: "Revert" }).click();
  await page.getByText("1 object will be reverted").waitFor();
  if (process.env.RELIGHT_SHOW_OUTPUT) await page.screenshot({ path: process.env.RELIGHT_SHOW_OUTPUT, fullPage: true });
});
