// npm run docs -- pictures [directory [pattern]]: writes docs/page.png, the screenshot in the README, from the demo of
// the agent. Given a directory, it writes screenshots of all views there: of made-up documents in three widths, light
// and dark, and of the demo in each of its accidents ("demo-*").

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Page } from "playwright-core";
import type { OverviewDocument } from "../../src/web/server/api.ts";
import { eventually } from "../../test/support/eventually.ts";
import { openBrowser } from "../../test/support/page/open-browser.ts";
import { RunningDemo } from "../../test/support/page/running-demo.ts";
import { many, safe, shop } from "../../test/support/page/scenes.ts";
import { StandInServer } from "../../test/support/page/stand-in-server.ts";
import { type View, views } from "../../test/support/page/views.ts";
import { root } from "../project-root.ts";

const browser = await openBrowser();
await using server = await StandInServer.start(shop);

async function picture(view: View, path: string, options: Parameters<typeof browser.newPage>[0]): Promise<void> {
  server.answers = view.answers;
  const page = await browser.newPage(options);
  page.on("pageerror", (error) => console.error(`${path}: ${error.stack}`));
  page.on("console", (message) => message.type() === "error" && console.error(`${path}: ${message.text()}`));
  await page.goto(server.address + (view.hash ?? ""));
  await page.locator("h1").waitFor();
  await view.act?.(page);
  // Charts draw with the next frame.
  await page.waitForTimeout(200);
  await page.screenshot({ path, fullPage: view.answers !== many && view.answers !== safe });
  await page.close();
}

const waitFor = (demo: RunningDemo, text: RegExp): Promise<void> =>
  eventually(async () => assert.match((await demo.ask<OverviewDocument>("overview")).headline.join(" "), text));

/** Signs in, once a drill has proven the backups. */
async function openDemo(demo: RunningDemo): Promise<Page> {
  await waitFor(demo, /^4 streams are protected.*\(restore-tested/);
  const page = await browser.newPage();
  page.on("pageerror", (error) => console.error(error.stack));
  await page.goto(await demo.page);
  await page.getByLabel("Name").fill("demo");
  await page.getByLabel("Password").fill(await demo.password);
  await page.keyboard.press("Enter");
  await page.locator("table.streams").waitFor();
  return page;
}

async function picturesOfDemo(directory: string): Promise<void> {
  await using demo = new RunningDemo();
  const page = await openDemo(demo);
  const orders = "streams/%24G/ORDERS";
  const hashes = {
    stream: orders,
    undo: `${orders}?undo=last`,
    activity: "activity",
    settings: "settings",
    backups: "backups",
    restore: "restore",
    cluster: "cluster",
    drills: "drills",
    overview: "",
  };
  const everyView = async (trouble: string): Promise<void> => {
    for (const [name, hash] of Object.entries(hashes)) {
      await page.evaluate(`location.hash = "#/${hash}"`);
      await page.waitForTimeout(700);
      for (const width of [390, 1366]) {
        await page.setViewportSize({ width, height: 780 });
        await page.waitForTimeout(200);
        await page.screenshot({ path: resolve(directory, `demo-${trouble}-${name}-${width}.png`), fullPage: true });
      }
    }
  };
  await everyView("healthy");
  for (const [typed, headline] of [
    ["purge", /^Data loss in ORDERS/],
    ["delete", /^Data loss in 2 streams/],
    ["server", /^Data loss in 2 streams\. (?!\d+ streams? \w+ protected)/],
    ["disk", /^Cannot read the repository/],
  ] as const) {
    demo.type(typed);
    await waitFor(demo, headline);
    await page.reload();
    await everyView(typed);
  }
  await demo.stop();
  await page.getByRole("heading", { name: "Relight is not responding" }).waitFor();
  await everyView("agent");
}

const [directory, pattern = ""] = process.argv.slice(2);
const wanted = new RegExp(pattern);
if (directory === undefined) {
  await using demo = new RunningDemo();
  const page = await openDemo(demo);
  demo.type("purge");
  await page.setViewportSize({ width: 1366, height: 720 });
  await page.locator("table.problems").waitFor();
  await page.screenshot({ path: join(root, "docs", "page.png"), fullPage: true });
} else {
  mkdirSync(resolve(directory), { recursive: true });
  for (const [name, view] of Object.entries(views)) {
    for (const width of [390, 1366, 1920]) {
      for (const colorScheme of ["light", "dark"] as const) {
        const file = `${name}-${width}-${colorScheme}.png`;
        if (!wanted.test(file)) continue;
        await picture(view, resolve(directory, file), {
          colorScheme,
          viewport: { width, height: Math.min(900, width * 2) },
        });
      }
    }
  }
  if (wanted.test("demo-")) await picturesOfDemo(directory);
}
await browser.close();
