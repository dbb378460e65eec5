import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { fileURLToPath } from "node:url";
import { prepareServers } from "./prepare-servers.ts";
import { longLimits } from "./test-runner.ts";

export const root = dirname(dirname(fileURLToPath(import.meta.url)));

/**
 * Runs test files in sequence and reports each test. Paths are relative to the project. Exits with 1 if a server
 * version is not available or a test fails.
 */
export async function runOnServers(versions: readonly string[], files: readonly string[]): Promise<void> {
  process.env.NODE_COMPILE_CACHE ??= join(root, "node_modules", ".cache", "node-compile");
  const missing = await prepareServers(versions, (text) => console.error(text));
  if (missing.length > 0) {
    console.error(missing.join("\n"));
    process.exit(1);
  }
  const tests = run({
    files: files.map((file) => join(root, file)),
    concurrency: 1,
    timeout: longLimits.testMs,
    execArgv: ["--disable-warning=ExperimentalWarning"],
  });
  tests.on("test:fail", () => {
    process.exitCode = 1;
  });
  await pipeline(tests.compose(new spec()), process.stdout, { end: false });
}
