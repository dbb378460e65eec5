import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import type { Browser, Page } from "playwright-core";
import { eventually, waitTimeoutMs } from "../../../test/support/eventually.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { overviewDocument, streamRows } from "../../../test/support/page/page-documents.ts";
import { safe } from "../../../test/support/page/scenes.ts";
import { StandInServer } from "../../../test/support/page/stand-in-server.ts";

/** Counts the elements that have the colour of `--safe`. */
const countGreen = `[...document.querySelectorAll("body *")]
  .filter((element) => getComputedStyle(element).color === "rgb(20, 108, 59)").length`;

describe("an open page", () => {
  let browser: Browser;
  let server: StandInServer;
  let page: Page;

  before(async () => {
    browser = await openBrowser();
    server = await StandInServer.start(safe);
    page = await browser.newPage({ viewport: { width: 1366, height: 768 } });
    page.setDefaultTimeout(waitTimeoutMs);
    await page.clock.install();
  });
  after(async () => {
    await browser?.close();
    await server?.[Symbol.asyncDispose]();
  });
  afterEach(async () => {
    await page.goto("about:blank");
    server.answers = safe;
  });

  const heading = (name: string | RegExp) => page.getByRole("heading", { name });
  const scrollTop = () => page.evaluate<number>("scrollY");

  it("drops its green while the server is frozen, and keeps what the user has typed", async () => {
    await page.goto(server.address);
    await page.getByLabel("Find streams").fill("ORD");
    await page.getByText(/^Updated \d+ s ago$/).waitFor();
    assert.ok((await page.evaluate<number>(countGreen)) > 0);
    {
      using _frozen = server.hold(/./);
      await page.clock.runFor(15_000);
      await heading("Relight is not responding").waitFor();
      await heading("Unknown: The backup status is unknown").waitFor();
      assert.equal(await page.evaluate(countGreen), 0);
      assert.doesNotMatch(await page.locator("table.streams").innerText(), /\bOK\b/);
      await eventually(async () => assert.match(await page.title(), /^Unknown/));
    }
    await heading(/^OK: 38 streams/).waitFor();
    assert.equal(await heading("Relight is not responding").count(), 0);
    await page.keyboard.type("ERS");
    assert.equal(await page.getByLabel("Find streams").inputValue(), "ORDERS");
  });

  it("waits for a slow document without repeating the request or reporting a lost contact", async () => {
    await page.goto(server.address);
    await heading(/^OK: 38 streams/).waitFor();
    let requests = 0;
    page.on("request", (request) => (requests += Number(request.url().endsWith("/overview"))));
    {
      using _slow = server.hold(/overview/);
      server.answers = { ...safe, "GET overview": overviewDocument(streamRows(5)) };
      for (let step = 0; step < 10; step++) {
        server.events.send("overview", {});
        await Promise.all([page.waitForResponse("**/api/session"), page.clock.runFor(2_000)]);
      }
      assert.equal(await heading(/^OK: 38 streams/).count(), 1);
      assert.equal(requests, 1);
    }
    await heading(/^OK: 5 streams/).waitFor();
  });

  it("restores the filters and the scroll position after Reload and Back, even if the content is late", async () => {
    await page.goto(server.address);
    await page.getByLabel("Find streams").fill("s");
    await page.getByRole("button", { name: /^OK/ }).click();
    await page.evaluate("scrollTo(0, 500)");
    await eventually(async () => assert.equal(await page.evaluate("history.state?.top"), 500));
    {
      using _slow = server.hold(/overview/);
      await page.reload();
      await page.getByText("Loading").waitFor();
      await page.clock.runFor(3_000);
    }
    await eventually(async () => assert.equal(await scrollTop(), 500));
    await page.evaluate("location.hash = '#/settings'");
    await heading("Settings").waitFor();
    assert.equal(await scrollTop(), 0);
    await page.goBack();
    await eventually(async () => assert.equal(await scrollTop(), 500));
    assert.equal(await page.getByLabel("Find streams").inputValue(), "s");
    assert.equal(await page.getByRole("button", { name: /^OK/, pressed: true }).count(), 1);
  });

  it("offers a way on from an unknown view, stream or drill", async () => {
    for (const path of ["nowhere", "streams/APP", "settings/x", "streams/APP/NONE", "drills/none"]) {
      await page.goto(`${server.address}#/${path}`);
      await page.getByRole("alert").getByRole("link", { name: "Go to the overview" }).click();
      await heading(/^OK: 38 streams/).waitFor();
    }
  });
});
