import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import type { Locator } from "playwright-core";
import { eventually } from "../../../test/support/eventually.ts";
import { longNames } from "../../../test/support/page/console-documents.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { badDay } from "../../../test/support/page/scenes.ts";
import { StandInServer } from "../../../test/support/page/stand-in-server.ts";
import { openModeStep, type View, views } from "../../../test/support/page/views.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import type { StreamDocument } from "../server/api.ts";

const axeSource = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");
const findViolations = `axe.run({ resultTypes: ["violations"] }).then(({ violations }) => violations
  .filter(({ impact }) => impact === "serious" || impact === "critical")
  .map(({ id, nodes }) => id + ": " + nodes[0].html))`;
const laptop = { width: 1366, height: 768 };

it("the operations console", async (t) => {
  await using server = await StandInServer.start(badDay);
  await using browser = await openBrowser();
  const page = await browser.newPage({ viewport: laptop });
  page.setDefaultTimeout(120_000);
  const button = (name: string): Locator => page.getByRole("button", { name });
  const open = async ({ answers, hash = "", act }: View): Promise<void> => {
    await page.goto("about:blank");
    await page.setViewportSize(laptop);
    server.answers = answers;
    server.orders.length = 0;
    await page.goto(server.address + hash);
    await page.locator("h1").waitFor();
    await act?.(page);
  };
  const stream = { answers: badDay, hash: "#/streams/APP/ORDERS" };
  const address = { account: "APP", stream: "ORDERS" };

  await t.test("shows three problems, their actions and the first stream without scrolling", async () => {
    await open({ answers: badDay });
    await button("Back up now").waitFor();
    const rows = await page.locator(".problems tbody tr").all();
    assert.equal(rows.length, 3);
    const actions = await page.locator(".problems .remedy :is(button, a)").all();
    assert.equal(actions.length, 8);
    for (const element of [...rows, ...actions, page.locator(".streams tbody a").first()]) {
      const { x, y, width, height } = (await element.boundingBox()) ?? assert.fail("not visible");
      assert.ok(x + width <= laptop.width && y + height <= laptop.height, `${await element.textContent()}`);
    }
    assert.deepEqual(await page.locator(".problems .who").allTextContents(), ["deploy-bot", "", ""]);
  });

  await t.test("filters by account, and shows long names in full", async () => {
    await open({ answers: badDay });
    await page.getByLabel("Account").selectOption("DATA");
    await page.getByText("2 of 30 streams").waitFor();
    for (const width of [390, 1366, 1920]) {
      await page.setViewportSize({ ...laptop, width });
      const unclipped = await page.evaluate(`[...document.querySelectorAll(".streams tbody a")]
        .filter((link) => link.scrollWidth <= link.clientWidth && link.scrollHeight <= link.clientHeight + 2)
        .map((link) => link.title)`);
      assert.deepEqual(unclipped, longNames, `at ${width} px`);
    }
  });

  await t.test("sends only the options of the selected mode", async () => {
    await open({ ...stream, act: openModeStep });
    for (const label of ["Merge into", "--keep-order", "--tail"]) await page.getByLabel(label).check();
    await button("Show the plan").click();
    await page.getByText("Target: account APP").waitFor();
    await button("Back").click();
    await page.getByLabel("Replace the existing").check();
    await button("Show the plan").click();
    await page.getByText("Planned changes").waitFor();
    const request = { ...address, at: null, as: null, tail: true };
    assert.deepEqual(
      server.orders.map(({ body }) => body),
      [
        { ...request, replace: false, merge: true, keepOrder: true },
        { ...request, replace: true },
      ],
    );
  });

  await t.test("discards a plan when another time is selected, and refuses an invalid time", async () => {
    await open(views.plan as View);
    await button("View previous state").click();
    await page.getByText("The nearest earlier backup has").waitFor();
    assert.equal(await page.getByLabel("to confirm").count(), 0);
    await page.getByRole("textbox", { name: "Point in time" }).fill("teatime");
    await page.getByRole("button", { name: "Next", disabled: true }).waitFor();
  });

  await t.test("offers a backup if the selected time is after the latest one", async () => {
    await open({ ...stream, hash: `${stream.hash}?at=${new Date().toISOString()}`, act: openModeStep });
    await page.getByText("run a backup first").waitFor();
    assert.ok(await button("Back up now").isEnabled());
  });

  await t.test("keeps the confirmed time if a backup runs before the plan", async () => {
    await open({ ...stream, act: openModeStep });
    const before = badDay["GET streams/APP/ORDERS"] as StreamDocument;
    const row = { ...before.row, safeUntil: new Date().toISOString(), messages: 777_777 };
    server.answers = { ...badDay, "GET streams/APP/ORDERS": { ...before, row } };
    await eventually(() => assert.ok(server.events.isHeard));
    server.events.send("overview", {});
    await page.getByText("777,777").waitFor();
    await page.getByLabel("Replace the existing").check();
    await button("Show the plan").click();
    await page.getByText("Planned changes").waitFor();
    assert.deepEqual(server.orders[0]?.body, { ...address, at: before.row.safeUntil, as: null, replace: true });
  });

  await t.test("plans an undo again when an option changes", async () => {
    await open(views.undo as View);
    await page.getByLabel("--keep-order").check();
    await eventually(() => assert.deepEqual(server.orders.at(-1)?.body, { ...address, keepOrder: true }));
  });

  for (const name of isLong ? Object.keys(views) : ["details", "mode", "activity"]) {
    await t.test(`view "${name}" has no serious accessibility violation, and fits a phone`, async () => {
      await open(views[name] as View);
      await page.evaluate(axeSource);
      for (const colorScheme of ["light", "dark"] as const) {
        await page.emulateMedia({ colorScheme });
        assert.deepEqual(await page.evaluate(findViolations), [], colorScheme);
      }
      await page.setViewportSize({ width: 390, height: 780 });
      // The chart adapts its width in a later frame.
      await eventually(async () => assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 390));
    });
  }
});
