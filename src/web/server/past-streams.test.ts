import assert from "node:assert/strict";
import { it } from "node:test";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { PageClient } from "../../../test/support/page-client.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { releaseStream } from "../../maintenance/release/release-stream.ts";
import type { ActivityDocument } from "./activity/activity-log.ts";
import type { JobDocument, OverviewDocument, ReleasePlanDocument, RestorePlanDocument } from "./api.ts";

it("the page offers an older backup's own streams, and a deleted stream after its loss is accepted", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { nc, session } = story.server;
  const create = (name: string): Promise<UndoScene> => new UndoScene(name, session, story.repository).create();
  const [orders, events] = [await create("ORDERS"), await create("EVENTS")];
  const texts = await orders.publish(20);
  await events.publish(3);
  await story.backUp();
  await nc.request("$JS.API.STREAM.DELETE.ORDERS");
  await create("NEW");
  await story.backUp();
  await releaseStream(story.repository, "ORDERS", { tool: "test" });

  await using open = await PageClient.ofStory(story);
  const { rows } = await open.get<ActivityDocument>("/api/activity");
  assert.deepEqual(
    rows.filter(({ kind }) => kind === "backup").map(({ text }) => text.split(",")[0]),
    ["2 streams", "2 streams"],
  );
  assert.match(rows[0]?.text ?? "", /last backup released/);

  await using browser = await openBrowser();
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  await page.goto(open.url);
  await page.getByRole("link", { name: "Backups" }).first().click();
  await page.getByText("Records an accepted data loss").waitFor();
  await page.getByRole("link", { name: "Restore …" }).last().click();
  await page.getByRole("button", { name: "Select all 2" }).click();
  await page.reload();
  await page.getByRole("button", { name: "Show the plan for 2 streams" }).click();
  await page.getByText(/relight restore latest \S*EVENTS'? \S*ORDERS'? --at/).waitFor();

  await page.getByRole("link", { name: "Select another backup" }).click();
  await page.getByRole("region", { name: "Removed streams" }).getByRole("link", { name: "ORDERS" }).click();
  await page
    .getByText(texts.at(-1) ?? "")
    .first()
    .click();
  const link = page.getByRole("link", { name: "Download" });
  const [download] = await Promise.all([page.waitForEvent("download"), link.click()]);
  assert.equal(download.suggestedFilename(), "ORDERS-20.bin");
  await page.getByRole("button", { name: "Restore …" }).click();
  const planRequest = page.waitForRequest(/restore\/plan/);
  await page.getByRole("button", { name: "Next" }).click();
  await page.locator("form button.main[type=submit]").click();

  await using client = await PageClient.ofStory(story, ["restore"]);
  const plan = await client.post<RestorePlanDocument>("/api/restore/plan", (await planRequest).postDataJSON());
  assert.equal((await client.ended(await client.post<JobDocument>("/api/restore", plan))).state, "done");
  assert.deepEqual(await orders.texts(), texts);
});

it("accepting a loss does not list an earlier one that was undone as open", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { nc, session } = story.server;
  const orders = await new UndoScene("ORDERS", session, story.repository).create();
  const loseAll = async (count: number): Promise<void> => {
    await orders.publish(count);
    await story.backUp();
    await nc.request("$JS.API.STREAM.PURGE.ORDERS");
    await story.backUp();
  };
  await loseAll(20);
  await using client = await PageClient.ofStory(story, ["restore"]);
  const account = (await client.get<OverviewDocument>("/api/overview")).streams[0]?.account;
  const stream = { account, stream: "ORDERS" };
  const plan = await client.post<RestorePlanDocument>("/api/undo/plan", stream);
  assert.equal((await client.ended(await client.post<JobDocument>("/api/restore", plan))).state, "done");
  await loseAll(5);
  const { losses } = await client.post<ReleasePlanDocument>("/api/release/plan", stream);
  assert.deepEqual(
    losses.filter(({ isClosed }) => !isClosed).map(({ backup }) => backup?.messages),
    [25],
  );
  assert.ok(losses.length > 1);
});
