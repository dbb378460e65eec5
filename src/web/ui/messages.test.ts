import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { PageClient } from "../../../test/support/page-client.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../../test/support/stream-setup.ts";

const longSubject = `S.${"long".repeat(150)}`;
const large = Buffer.from(Array.from({ length: 300_000 }, (_, index) => index % 251));

describe("the messages of a stream's page", () => {
  let story: RepositoryStory;
  let client: PageClient;
  let browser: Browser;
  let page: Page;
  let bucket: RawBucket;
  before(async () => {
    story = await RepositoryStory.start("2.15");
    const { nc } = story.server;
    await createStream(nc, { name: "S", subjects: ["S.>"] });
    await nc.request("S.json", '{"id":12345678901234567890,"id":2}');
    await nc.request("S.utf16", Buffer.from("hi", "utf16le"));
    await nc.request("S.large", large);
    await nc.request(longSubject, "x".repeat(5_000));
    bucket = await RawBucket.create(nc, "conf", { max_msgs_per_subject: 5 });
    const values = ["y".repeat(300), "good until 2026-12-18 03:10:00 UTC", "BAD"];
    await Promise.all(values.map((value) => bucket.put("mode", value)));
    await story.backUp();
    client = await PageClient.ofStory(story);
    browser = await openBrowser();
    page = await browser.newPage({ viewport: { width: 1366, height: 768 } });
    page.setDefaultTimeout(60_000);
    await page.goto(client.url);
    await page.getByRole("link", { name: "KV_conf" }).first().waitFor();
  });
  after(async () => {
    await browser?.close();
    await client?.[Symbol.asyncDispose]();
    await story?.[Symbol.asyncDispose]();
  });

  const open = (rest: string) => page.goto(`${client.address}#/streams/%24G/${rest}`);
  const button = (name: string): Locator => page.getByRole("button", { name, exact: true });
  const row = (text: string): Locator => page.locator(".contents summary", { hasText: text });
  const payload = (text: string | RegExp): Promise<void> => page.locator(".contents pre", { hasText: text }).waitFor();
  /** The page's content security policy blocks `waitForFunction`. */
  const waitUntil = (condition: string) => eventually(async () => assert.ok(await page.evaluate(condition), condition));
  const search = async (subject: string): Promise<void> => {
    await page.getByRole("searchbox", { name: "Subject" }).fill(subject);
    await button("Find").click();
  };

  it("shows JSON, hex and text, says what is cut, and downloads all of it", async () => {
    await open("S");
    await row("S.json").click();
    await payload(/"id": 12345678901234567890,\s+"id": 2/);
    await row("S.utf16").click();
    await payload("68 00 69 00");
    await row("S.large").click();
    await page.getByText("showing the first 262,144 bytes of 300,000 bytes").waitFor();
    const link = page.getByRole("link", { name: "Download" });
    const [download] = await Promise.all([page.waitForEvent("download"), link.click()]);
    assert.ok(large.equals(Buffer.concat(await Array.fromAsync(await download.createReadStream()))));
    assert.equal(download.suggestedFilename(), "S-3.bin");

    await page.setViewportSize({ width: 390, height: 800 });
    await row("S.longlong").click();
    await payload(/^x{5000}$/);
    await waitUntil("document.documentElement.scrollWidth <= innerWidth");
    await page.setViewportSize({ width: 1366, height: 768 });
  });

  it("says that a value in a key's history is cut, and shows the chosen value in the plan", async () => {
    await open("KV_conf");
    await row("mode").click();
    await button("Show history").click();
    await page.getByText("(truncated, 300 B in total)").waitFor();
    await page.locator(".values li", { hasText: "good" }).getByRole("button", { name: "Revert" }).click();
    await page.getByText('Value of revision 2: "good until 2026-12-18 03:10:00 UTC"').waitFor();
    await page.locator(".values li", { hasText: "yyy" }).getByRole("button", { name: "Open" }).click();
    await payload(/^y{300}$/);
  });

  it("never shows the messages of another search", async () => {
    await open("S");
    await row("S.large").waitFor();
    const slow = Promise.withResolvers<void>();
    await page.route(/subject=S\.json/, (route) => slow.promise.then(() => route.continue()));
    await search("S.json");
    await row("S.large").waitFor({ state: "detached" });
    await search("S.utf16");
    await row("S.utf16").waitFor();
    slow.resolve();
    await page.unrouteAll({ behavior: "wait" });
    assert.deepEqual(await page.locator(".contents bdi").allTextContents(), ["S.utf16"]);

    await page.route(/subject=S\.large/, (route) => route.fulfill({ status: 502 }), { times: 1 });
    await search("S.large");
    await page.getByText("HTTP status 502").waitFor();
    assert.equal(await row("S.").count(), 0);
    await button("Find").click();
    await row("S.large").waitFor();
  });

  it("keeps the search, the open message and the time in the address", async () => {
    await open("S");
    await search("S.json");
    await page.getByLabel("Point in time").fill("now");
    await page.getByLabel("Point in time").press("Enter");
    await page.waitForURL(/search=S.json.*at=/);
    await row("S.json").click();
    await page.waitForURL(/message=1/);
    const link = page.url();
    await page.reload();
    await payload("12345678901234567890");
    await open("KV_conf");
    await row("mode").waitFor();
    await page.goBack();
    await payload("12345678901234567890");
    assert.deepEqual([page.url(), await page.getByRole("searchbox").inputValue()], [link, "S.json"]);
  });

  it("refreshes the latest messages, and a link still finds a message that has left them", async () => {
    await open("S");
    await row("S.utf16").click();
    await payload("68 00 69 00");
    const link = page.url();
    await purgeStream(story.server.nc, "S");
    await publishAll(
      story.server.nc,
      Array.from({ length: 30 }, () => ({ subject: "S.new", payload: "new" })),
    );
    await story.backUp();
    await button("Refresh").click();
    await row("#34").waitFor();
    await button("Show older").click();
    await row("#5S.new").waitFor();
    await page.goto("about:blank");
    await page.goto(link);
    await page.getByRole("heading", { name: "Linked message" }).waitFor();
    await payload("68 00 69 00");
    await waitUntil("document.querySelector('.linked pre').getBoundingClientRect().bottom < innerHeight");
  });

  it("explains an invalid time, and keeps the search on the way out", async () => {
    await open("S?at=teatime&search=S.new");
    await page.getByRole("heading", { name: "Invalid time in the address" }).waitFor();
    await button("Show the latest backup").click();
    await row("#34").waitFor();
    assert.match(page.url(), /S\?search=S.new$/);
  });

  it("does not move the time on a double click on the timeline", async () => {
    await open("KV_conf");
    await row("mode").waitFor();
    const chart = page.locator(".u-over");
    await chart.dblclick({ position: { x: 100, y: 50 } });
    await page.waitForTimeout(700);
    assert.doesNotMatch(page.url(), /at=/);
    await chart.click({ position: { x: 100, y: 50 } });
    await page.waitForURL(/at=/);
  });
});
