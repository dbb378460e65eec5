// npm run bench -- page [--streams 10000]: fills a repository, opens `relight web` in Chromium, and prints the time
// to the first view, the frames a second while scrolling, and the compressed size of the page.

import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import type { Readable } from "node:stream";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { Run } from "../../src/repository/runs/run.ts";
import type { StreamEntry } from "../../src/repository/snapshots/snapshot.ts";
import { fillAccount, smallStream } from "../../test/support/fill-account.ts";
import { openBrowser } from "../../test/support/page/open-browser.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { tokenIn } from "../../test/support/web-token.ts";
import { buildIfStale } from "../package/build-if-stale.ts";

const { values } = parseArgs({ options: { streams: { type: "string", default: "10000" } } });
const streams = Number(values.streams);
if (!Number.isSafeInteger(streams) || streams < 1) {
  console.error("--streams takes a number");
  process.exit(2);
}

/** Resolves with the ms from the start of the navigation to the frame after the first row. */
const firstView = `window.firstView = (async () => {
  while (!document.querySelector("table.streams tbody a")) await new Promise(requestAnimationFrame);
  await new Promise(requestAnimationFrame);
  return performance.now();
})()`;

/** Scrolls 120 pixels a frame, and resolves with the frames a second. */
const scrolling = `(async () => {
  const began = await new Promise(requestAnimationFrame);
  let last = began;
  for (let frame = 0; frame < 600; frame++) {
    scrollBy(0, 120);
    last = await new Promise(requestAnimationFrame);
  }
  return Math.round(600_000 / (last - began));
})()`;

function print(what: string, value: number, goal: string, isMet: boolean): void {
  console.log(`${what.padEnd(35)}${value.toFixed().padStart(8)}   ${goal}${isMet ? "" : ": MISSED"}`);
}

buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";
const directory = new URL("../../dist/ui/", import.meta.url);
const sizes = readdirSync(directory).map(
  (name) => gzipSync(readFileSync(new URL(name, directory)), { level: 1 }).length,
);
const kilobytes = sizes.reduce((sum, size) => sum + size, 0) / 1_000;
print("compressed size as served, KB", kilobytes, "less than 150", kilobytes < 150);

// A server needs minutes to create 10,000 streams, so the snapshots list a few real backups under many names.
await using story = await RepositoryStory.start("2.15", { encrypted: false });
await fillAccount(story.server.nc, { to: Math.min(streams, 200) });
const { snapshot } = await story.backUp();
const entries = Array.from({ length: streams }, (_, index) => ({
  ...(snapshot.streams[index % snapshot.streams.length] as StreamEntry),
  stream: smallStream(index),
}));
// The page reads the last four snapshots.
for (let count = 0; count < 4; count++) {
  await using run = await Run.begin(story.repository);
  await run.commit({ tool: snapshot.tool, server: snapshot.server, streams: entries, unexpected: [] });
}
await story.server.server.kill();

await using browser = await openBrowser();
const place = ["-r", story.store.address, "--server", story.server.server.url];
const { child, ended } = startRelight(story.server.directory, ["web", "--listen", "0", ...place]);
try {
  const address = String((await once(child.stdout as Readable, "data"))[0]).trim();
  for (const visitor of [1, 2, 3]) {
    await using page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
    await page.addInitScript(firstView);
    await page.goto(`${address}#token=${tokenIn(story.server.directory)}`);
    const ms = (await page.evaluate("window.firstView")) as number;
    print(`visitor ${visitor}: first view, ms`, ms, "at most 1000", ms <= 1_000);
    await page.getByText(new RegExp(`${streams.toLocaleString("en")} streams? (is|are) protected`)).waitFor();
    const frames = (await page.evaluate(scrolling)) as number;
    print("  frames a second", frames, "60", frames >= 60);
  }
} finally {
  child.kill();
  await ended;
}
