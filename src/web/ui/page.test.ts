import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import type { Readable } from "node:stream";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import type { Browser, Locator, Page } from "playwright-core";
import { eventually } from "../../../test/support/eventually.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { overviewDocument, streamRow, undoPlan } from "../../../test/support/page/page-documents.ts";
import { empty, locked, many, shop, unreadable } from "../../../test/support/page/scenes.ts";
import { type Answers, StandInServer } from "../../../test/support/page/stand-in-server.ts";
import { openModeStep } from "../../../test/support/page/views.ts";
import { PageClient } from "../../../test/support/page-client.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { startRelight } from "../../../test/support/relight-process.ts";
import { openShop, orders, user } from "../../../test/support/shop.ts";
import { ago, backedUp, now, sketchFacts } from "../../../test/support/sketch-overview.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { tokenIn } from "../../../test/support/web-token.ts";
import { FactReader } from "../../maintenance/overview/facts.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { StreamDocument } from "../server/api.ts";
import { overviewDocument as describeRepository } from "../server/documents/overview-document.ts";

describe("the page in a browser", () => {
  let browser: Browser;
  let server: StandInServer;
  let page: Page;
  /** Whatever the page asks for has to be there. */
  let home: string;
  let faults: string[];

  before(async () => {
    browser = await openBrowser();
    server = await StandInServer.start(shop);
    // The tests share one page, because a new browser context costs more CPU time than most of them.
    page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
    page.setDefaultTimeout(120_000);
    page.on("pageerror", (error) => faults.push(String(error)));
    // Also what the server's security policy has blocked.
    page.on("console", (message) => {
      if (message.type() === "error" && !message.text().includes("Failed to load resource"))
        faults.push(message.text());
    });
    page.on("request", (request) => {
      if (!request.url().startsWith(home) && !request.url().startsWith("data:")) faults.push(request.url());
    });
  });
  after(async () => {
    await browser?.close();
    await server?.[Symbol.asyncDispose]();
  });
  beforeEach(async () => {
    server.answers = shop;
    server.orders.length = 0;
    home = server.address;
    faults = [];
  });
  afterEach(async () => {
    await page.goto("about:blank");
    await page.context().clearCookies();
    assert.deepEqual(faults, []);
  });

  const open = async (hash = "", answers: Answers = shop): Promise<void> => {
    server.answers = answers;
    await page.goto(server.address + hash);
  };
  const streams = (): Promise<readonly string[]> => page.locator("table.streams tbody a").allInnerTexts();
  const role = (name: Parameters<Page["getByRole"]>[0], text: string | RegExp): Locator =>
    page.getByRole(name, { name: text });
  const moment = async (): Promise<string> => {
    const hash = (await page.evaluate("location.hash")) as string;
    return new URLSearchParams(hash.split("?")[1]).get("at") ?? "";
  };

  it("begins with what is wrong and what to do, and shows the worst streams first", async () => {
    await open();
    await role("heading", "Critical: Data loss in ORDERS.").waitFor();
    await role("heading", "3 open problems").waitFor();
    assert.match(
      (await page.locator(".problems tbody").nth(1).textContent()) ?? "",
      /PAYMENTS has not been backed up[\s\S]*Open Cluster/,
    );
    assert.deepEqual((await streams()).slice(0, 4), ["APP/ORDERS", "APP/PAYMENTS", "APP/TELEMETRY", "APP/INVOICES"]);
    assert.match(
      (await role("row", /APP\/PAYMENTS/)
        .last()
        .textContent()) ?? "",
      /74 min target 15 min/,
    );
  });

  it("offers no undo after a salvage, and the release only as accepting the loss", async () => {
    const after = { created: ago(8), messages: 51, lastSequence: 100, lastTime: ago(11) };
    const compared = [{ backups: [ago(10)], missing: 49, isSalvaged: true } as const];
    const stream = { account: "APP", stream: "ORDERS", isElsewhere: false, backups: [], undoes: [] };
    const salvage = { ...stream, action: "create", at: ago(8), returned: 51, after, compared } as const;
    const { alarms } = describeRepository({
      facts: sketchFacts([backedUp("ORDERS", ago(1), { beforeLosses: [ago(10)] })], { restores: [salvage] }),
      now,
      address: "/backups/nats",
      trouble: undefined,
      histories: { since: "", pointsOf: () => [], bytesOf: () => null },
    });
    await open("", { ...shop, "GET overview": overviewDocument([streamRow("ORDERS")], { alarms }) });
    await role("button", /^Details|How to fix/).click();
    const panel = page.locator(".problems .expanded");
    assert.match((await panel.textContent()) ?? "", /already salvaged\. Restore the rest from an intact copy/);
    assert.equal(await role("button", /^Undo/).count(), 0);
    await role("button", "Accept the loss").click();
    await panel.getByText("Equivalent command:").waitFor();
    assert.match((await panel.textContent()) ?? "", /Equivalent command:\s*relight release APP\/ORDERS/);
  });

  it("filters and sorts, and the address has the choice", async () => {
    await open();
    await role("searchbox", "Find streams").fill("kv_");
    await page.getByText("3 of 21 streams").waitFor();
    await role("button", "Messages").click();
    await eventually(async () =>
      assert.deepEqual(await streams(), ["APP/KV_prices", "APP/KV_features", "APP/KV_sessions"]),
    );
    assert.equal(await role("columnheader", "Messages").getAttribute("aria-sort"), "descending");
    await page.reload();
    await page.getByText("3 of 21 streams").waitFor();
    assert.deepEqual(await streams(), ["APP/KV_prices", "APP/KV_features", "APP/KV_sessions"]);
    await role("searchbox", "Find streams").fill("");
    await role("button", /^Critical/).click();
    await eventually(async () => assert.deepEqual(await streams(), ["APP/PAYMENTS", "APP/ORDERS"]));
  });

  it("restores a stream to a moment, with the keyboard alone", async () => {
    await open();
    await role("searchbox", "Find streams").focus();
    await page.keyboard.type("app/orders");
    await page.getByText("1 of 21 streams").waitFor();
    await tabTo("APP/ORDERS");
    await page.keyboard.press("Enter");
    await role("heading", "Critical: ORDERS").waitFor();
    // The title changes a moment after the view.
    await eventually(async () => assert.equal(await page.title(), "Critical · prod-eu · ORDERS · Relight"));

    await tabTo("Restore …");
    await page.keyboard.press("Enter");
    await page.locator("h2:focus").waitFor();
    await tabTo("Use the last backup before that");
    await page.keyboard.press("Enter");
    const at = await moment();
    const { backups, events } = shop["GET streams/APP/ORDERS"] as StreamDocument;
    const purge = events.find(({ kind }) => kind === "purge")?.at ?? "";
    assert.equal(at, backups.findLast((backup) => backup.at < purge)?.at);

    await tabTo("Next");
    await page.keyboard.press("Enter");
    await page.locator("h2:focus").waitFor();
    await tabTo("Show the plan");
    await page.keyboard.press("Enter");
    await page.getByText("and restore 48,211 messages").waitFor();
    const request = { account: "APP", stream: "ORDERS", at, as: "ORDERS_RESTORED", replace: false };
    assert.deepEqual(server.orders, [{ to: "POST restore/plan", body: request }]);
    assert.ok(await role("button", "Restore").isDisabled(), "nothing was typed yet");
    await page.locator("h3:focus").waitFor();
    await page.keyboard.press("Tab");
    await page.keyboard.type("ORDERS_RESTORED");
    await page.keyboard.press("Enter");
    await role("heading", "Restore ORDERS as ORDERS_RESTORED").waitFor();
    assert.deepEqual(server.orders[1], { to: "POST restore", body: { plan: "4c1f", confirm: "ORDERS_RESTORED" } });

    assert.equal(await page.locator(".confirmation").count(), 0, "the form is still armed");

    // The server tells how it goes on.
    await eventually(() => assert.ok(server.events.isHeard));
    const summary = [
      {
        title: "Not restored (still in a backup)",
        items: [{ text: "To restore the messages:", command: "relight undo ORDERS" }],
      },
      { title: "Unrecoverable", items: [] },
    ];
    server.events.send("job", {
      ...shop["GET jobs/7"],
      state: "done",
      text: "Restored 48,211 messages to ORDERS_RESTORED.",
      summary,
    });
    await page.getByText("Restored 48,211 messages to ORDERS_RESTORED.").waitFor();
    assert.match(
      (await page.locator(".job dl").textContent()) ?? "",
      /^Not restored \(still in a backup\).*relight undo ORDERS.*UnrecoverableNone/s,
    );
  });

  it("takes a moment in words, and says how it understood them", async () => {
    await open("#/streams/APP/ORDERS");
    const field = role("textbox", "Point in time");
    await field.fill("soon");
    await page.getByText(/^Enter a time such as/).waitFor();
    await field.fill("10m ago");
    await field.press("Enter");
    await page.getByText(/local time, .* UTC \(1\d minutes ago\)/).waitFor();
    assert.ok(Date.now() - Date.parse(await moment()) >= 600_000);
  });

  it("undoes a loss from the overview, and offers a merge", async () => {
    await open();
    await role("button", "Undo data loss in APP/ORDERS").click();
    await page.getByText("48,211 messages will be restored").waitFor();
    await page.getByLabel("Type ORDERS to confirm").fill("ORDERS");
    await role("button", /^Undo$/).click();
    await page.locator(".job").waitFor();
    await openModeStep(page);
    await page.getByLabel("Merge into the existing stream").check();
    await role("button", "Show the plan").click();
    await page.getByText("and restore 48,211 messages").waitFor();
    const stream = { account: "APP", stream: "ORDERS" };
    assert.deepEqual(server.orders, [
      { to: "POST undo/plan", body: stream },
      { to: "POST restore", body: { plan: "77aa", confirm: "ORDERS" } },
      { to: "POST restore/plan", body: { ...stream, at: null, as: null, replace: false, merge: true } },
    ]);
  });

  it("sets a plan's warnings apart, and keeps its button on a laptop's screen however long the plan is", async (t) => {
    await page.setViewportSize({ width: 1366, height: 768 });
    t.after(() => page.setViewportSize({ width: 1400, height: 900 }));
    const manySteps = Array.from({ length: 60 }, (_, index) => `Consumer "c${index}" will receive 5 messages.`);
    for (const hash of ["#/streams/APP/ORDERS?undo=last", "#/incident?id=1"]) {
      for (const steps of [undoPlan.steps, manySteps]) {
        await page.goto("about:blank");
        await open(hash, { ...shop, "POST undo/plan": { ...undoPlan, steps } });
        const warnings = role("region", "Warnings").getByRole("listitem");
        await page.locator(".plan h3:focus").waitFor();
        assert.deepEqual(await warnings.allInnerTexts(), undoPlan.warnings);
        for (const part of [warnings, page.getByLabel("Type ORDERS to confirm"), role("button", /^Undo$/)]) {
          const { y, height } = (await part.boundingBox()) ?? assert.fail();
          assert.ok(y >= 0 && y + height <= 768, `${part} is at ${y} in ${hash}`);
        }
      }
    }
  });

  it("after a lost disk, says that the streams can be restored, until a read of their backup fails", async () => {
    await using story = await openShop("2.15");
    await publishAll(story.server.nc, [...orders(1, 30), user("alice", "green")]);
    await story.backUp();
    for (const name of ["ORDERS", "KV_users", "OBJ_files"]) await story.server.session.api.deleteStream(name);
    await story.backUp();
    const firstTile = async (): Promise<string> => {
      const facts = await new FactReader(story.repository).read();
      const histories = { since: "", pointsOf: () => [], bytesOf: () => null };
      const document = describeRepository({ facts, now: new Date(), address: "/b", trouble: undefined, histories });
      await page.goto("about:blank");
      await open("", { ...shop, "GET overview": overviewDocument([], document) });
      return (await page.locator(".tiles > div").first().textContent()) ?? "";
    };
    assert.equal(await firstTile(), "Restorable streams3 of 3Critical: Data lost, backups available");
    const { streams: entries } = await new FactReader(story.repository).read();
    await writeReport(story.repository, "damaged-packs", { packs: entries.flatMap(({ packs }) => packs) });
    assert.equal(await firstTile(), "Protected streams0 of 3Critical: 3 streams with problems");
  });

  it("asks for a backup, and restores several streams from the list of backups", async () => {
    const at = "2026-12-18T03:10:00.000Z";
    const agent = {
      isAgent: true,
      mayBackUp: true,
      backups: { isRunning: false, isPaused: false, nextAt: null, last: { at, ok: true }, failure: null },
    };
    const backup = { id: "1", at, streams: 2, messages: 9, addedBytes: 1, isHeld: false, notes: [] };
    const listed = { count: 1, backups: [backup], next: null, released: { count: 0, streams: [] } };
    await open("#/backups", { ...shop, "GET agent": agent, "POST backups": agent, "GET backups": listed });
    await role("button", "Back up now").click();
    await page.getByText("Backed up at").waitFor();
    await role("link", "Restore …").click();
    await role("checkbox", "ORDERS").check();
    await role("checkbox", "PAYMENTS").check();
    await role("button", "Show the plan for 2 streams").click();
    await page.getByLabel(/to confirm/).fill("ORDERS_RESTORED");
    await role("button", /^Restore$/).click();
    await page.locator(".job").waitFor();
    assert.equal(await page.locator(".confirmation, [type=checkbox]:checked").count(), 0, "the form is still armed");
    const body = { account: "APP", stream: "ORDERS", others: ["PAYMENTS"], at, as: null, replace: false, merge: true };
    assert.deepEqual(server.orders.slice(0, 2), [
      { to: "POST backups", body: {} },
      { to: "POST restore/plan", body },
    ]);
  });

  /** Presses Tab until the focus is on something with this text. */
  async function tabTo(text: string): Promise<void> {
    for (let pressed = 0; pressed < 60; pressed++) {
      await page.keyboard.press("Tab");
      if (((await page.evaluate("document.activeElement.textContent")) as string).includes(text)) return;
    }
    assert.fail(`no Tab leads to "${text}"`);
  }

  it("shows texts of users as text", async () => {
    await open("#/streams/APP/ORDERS");
    const payload = page.getByText("<img src=x onerror=alert(1)>").first();
    await payload.click();
    assert.equal(await page.locator("img").count(), 0);
    assert.equal(await page.locator("pre:visible").textContent(), "<img src=x onerror=alert(1)>");
  });

  it("picks a moment with a click on the timeline", async () => {
    await open("#/streams/APP/ORDERS");
    const chart = page.locator(".u-over");
    const { width = 0 } = (await chart.boundingBox()) ?? {};
    await chart.click({ position: { x: width / 2, y: 50 } });
    await page.waitForURL(/at=/);
    const at = await moment();
    // The timeline has 400 backups, one each 20 minutes.
    const hours = (Date.now() - Date.parse(at)) / 3_600_000;
    assert.ok(Math.abs(hours - 67) < 3, `${hours} h ago`);
  });

  it("recovers a cluster only after the name of the server was typed", async () => {
    await open("#/cluster");
    await page.getByRole("row", { name: /APP\/AUDIT down$/ }).waitFor();
    await page.getByLabel("Treat n3 as permanently lost").check();
    await page.getByText("Remove n3 from the cluster").waitFor();
    const recover = role("button", "Recover the cluster");
    await page.getByLabel("Type n3 to confirm").fill("n1");
    assert.ok(await recover.isDisabled());
    await page.getByLabel("Type n3 to confirm").fill("n3");
    await recover.click();
    await role("heading", "Cluster recovery").waitFor();
    assert.deepEqual(server.orders, [{ to: "POST recover", body: { plan: "9a", confirm: ["n3"] } }]);
  });

  it(
    "shows 10,000 streams within a second, scrolls smoothly, and has few of them in the document",
    widens,
    async (t) => {
      // Processor time, as other tests run beside this one.
      const devtools = await page.context().newCDPSession(page);
      await devtools.send("Performance.enable", { timeDomain: "threadTicks" });
      const busyMs = async (): Promise<number> => {
        const { metrics } = await devtools.send("Performance.getMetrics");
        return (metrics.find(({ name }) => name === "TaskDuration")?.value ?? Number.NaN) * 1_000;
      };
      await open("", many);
      await role("heading", /10000 streams/).waitFor();
      const shownMs = await busyMs();
      assert.ok((await streams()).length < 120);
      const before = await busyMs();
      const { frames, blank } = (await page.evaluate(scrolling)) as { readonly frames: number; readonly blank: number };
      const frameMs = ((await busyMs()) - before) / frames;
      t.diagnostic(`${shownMs.toFixed()} ms until the streams were there, ${frameMs.toFixed(1)} ms for each frame`);
      assert.ok(shownMs < 1_000, `it took ${shownMs} ms`);
      // A frame of 60 a second has 17 ms. Processors that others use too are slower.
      assert.ok(frameMs < 40, `each frame took ${frameMs} ms`);
      assert.equal(blank, 0, "frames without rows");
    },
  );

  it("says what to do where there is nothing, and where the repository cannot be read", async () => {
    await open("", empty);
    await page.getByText(/: relight backup$/).waitFor();
    await open("", unreadable);
    await page.reload();
    await role("heading", "Cannot read the repository.").waitFor();
    await page.getByText("s3://backups/nats: connection refused").waitFor();
    await page.getByText("Check the bucket name").waitFor();
  });

  it("asks who it is where the server does, and says why it was not let in", async () => {
    await open("", locked);
    await page.getByLabel("Name").fill("alice");
    await page.getByLabel("Password").fill("wrong");
    await page.keyboard.press("Enter");
    await page.getByRole("alert").getByText("invalid user name or password").waitFor();
    assert.deepEqual(server.orders, [{ to: "POST session", body: { user: "alice", password: "wrong" } }]);
  });

  it("shows control characters in names as codes, and links to the real stream", async () => {
    const stream = "A\x1b[31m\u202eB";
    await open("", { ...shop, "GET overview": overviewDocument([streamRow(stream)]) });
    const link = role("link", String.raw`A\x1b[31m\u202eB`);
    assert.ok((await link.getAttribute("href"))?.endsWith(encodeURIComponent(stream)));
    assert.ok(!(await page.locator("body").textContent())?.includes(stream));
  });

  it("shows a real repository with relight web, and restores a stream for somebody who may", async () => {
    await using story = await openShop("2.15");
    const path = (name: string): string => story.server.path(name);
    process.env.XDG_STATE_HOME = path("state");
    await publishAll(story.server.nc, [...orders(1, 30), user("alice", "green")]);
    await story.backUp();
    const { child, ended } = startRelight(path("home"), [
      // Without a server's address it would ask the usual one, which is not this test's.
      ...["web", "--listen", "0", "-r", path("repository"), "--server", story.server.server.url],
    ]);
    try {
      home = String((await once(child.stdout as Readable, "data"))[0]).trim();
      await page.goto(home);
      await page.getByText(/^relight web url --listen|^sudo -u \S+ relight web url/).waitFor();
      await page.getByLabel("URL or token").fill("outdated");
      await page.keyboard.press("Enter");
      await page.getByRole("alert").getByText("Invalid token").waitFor();
      // In the same tab, this changes only the fragment.
      await page.goto(`${home}#token=${tokenIn(path("home"))}`);
      await role("heading", /^OK: 3 streams are protected/).waitFor();
      assert.equal(page.url(), home);
      await page.reload();
      await role("link", "KV_users").click();
      await page.getByText("alice", { exact: true }).waitFor();
      await role("link", "Overview").click();
      await role("link", "ORDERS").click();
      await page.getByText("order 30").first().click();
      await page.getByText("Message 30 on orders.us").waitFor();
      // An open page would go on calling this address.
      await page.goto("about:blank");
    } finally {
      child.kill();
      await ended;
    }

    await using served = await PageClient.ofStory(story, ["restore"]);
    home = served.address;
    await page.goto(`${home}#/streams/%24G/ORDERS`);
    await page.getByLabel("Name").fill("alice");
    await page.getByLabel("Password").fill("correct horse");
    await page.keyboard.press("Enter");
    await openModeStep(page);
    await role("button", "Show the plan").click();
    await page.getByLabel("Type ORDERS_RESTORED to confirm").fill("ORDERS_RESTORED");
    await role("button", "Restore").click();
    await page.getByText("Restored 30 messages to ORDERS_RESTORED.").waitFor();
    assert.equal((await story.server.session.api.streamInfo("ORDERS_RESTORED")).state.messages, 30);
  });

  it("takes less than 150 KB", () => {
    const directory = new URL("../../../dist/ui/", import.meta.url);
    const files = readdirSync(directory).map((name) => gzipSync(readFileSync(new URL(name, directory))).length);
    assert.ok(files.length >= 3);
    assert.ok(files.reduce((sum, size) => sum + size, 0) < 150 * 1024, `${files} bytes`);
  });
});

/** Scrolls through the table, 120 pixels a frame. A frame is blank if the middle of the window shows no row. */
const scrolling = `(async () => {
  let blank = 0;
  const frames = 120;
  for (let frame = 0; frame < frames; frame++) {
    scrollBy(0, 120);
    await new Promise(requestAnimationFrame);
    if (scrollY > 1000 && !document.elementFromPoint(innerWidth / 2, innerHeight / 2)?.closest("[aria-rowindex]")) blank++;
  }
  return { frames, blank };
})()`;
