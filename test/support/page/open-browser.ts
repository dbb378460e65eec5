import { createHash } from "node:crypto";
import { createReadStream, createWriteStream, existsSync } from "node:fs";
import { link, mkdir, mkdtemp, rm } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createBrotliDecompress } from "node:zlib";
import { type Browser, chromium } from "playwright-core";
import { runProgram } from "../../../src/drill/servers/run-program.ts";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";

/** Opens Chromium without a window. It looks up no names, so it can only reach this machine. */
export async function openBrowser(): Promise<Browser> {
  return await chromium.launch({
    executablePath: installedBrowser() ?? (await fetchedBrowser()),
    env: { ...process.env, LC_ALL: "en_GB.UTF-8" },
    args: [
      ...["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync"],
      ...["--disable-background-networking", "--disable-component-update"],
      "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1",
    ],
  });
}

function installedBrowser(): string | undefined {
  const names = ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];
  const directories = (process.env.PATH ?? "").split(delimiter);
  return directories
    .flatMap((directory) => names.map((name) => join(directory, name)))
    .find((path) => existsSync(path));
}

/** The npm registry's own build for Linux. It is 66 MB, so it is fetched only for these tests, into the cache. */
const chromiumVersion = "147.0.0";
const chromiumHash = "64d813a054f76fc32b8010e305d87e6d7a45aa76ee02d36e66c03c8ca6667e8d";

async function fetchedBrowser(): Promise<string> {
  const cache = join(dirname(await serverCache(process.env)), "chromium", chromiumVersion);
  const path = join(cache, "chromium");
  if (existsSync(path)) return path;
  await mkdir(cache, { recursive: true });
  const scratch = await mkdtemp(join(cache, "fetching-"));
  try {
    const flags = ["--no-save", "--ignore-scripts", "--omit=dev", "--no-audit", "--no-fund", "--loglevel=error"];
    const wanted = `@sparticuz/chromium@${chromiumVersion}`;
    await runProgram("npm", ["install", "--prefix", scratch, ...flags, wanted], { timeoutMs: 600_000 });
    const packed = join(scratch, "node_modules", "@sparticuz", "chromium", "bin", "chromium.br");
    const hash = createHash("sha256");
    const part = join(scratch, "chromium");
    await pipeline(createReadStream(packed), hash);
    if (hash.digest("hex") !== chromiumHash) throw new Error(`${wanted} is not the Chromium that these tests know`);
    await pipeline(createReadStream(packed), createBrotliDecompress(), createWriteStream(part, { mode: 0o755 }));
    // Another test file may have been quicker, and a running browser fails if its file is replaced.
    await link(part, path).catch((error: unknown) => existsSync(path) || Promise.reject(error));
    return path;
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
