import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";

/** V8 remembers what one process has compiled, so each run has a process of its own. */
const program = `
  const { compileCached } = await import(${JSON.stringify(new URL("code-cache.ts", import.meta.url).href)});
  const { setV8Flag } = await import(${JSON.stringify(new URL("v8-flags.ts", import.meta.url).href)});
  const cache = compileCached(Buffer.from(process.env.SOURCE), "program.js", "command");
  const result = cache.script.runInThisContext()();
  for (const flag of ["smallYoungSpace", "earlyCollection", "exposedCollector", "foregroundSweeping"]) setV8Flag(flag);
  cache.save(process.env.KIND);
  console.log(cache.isCached ? "cached" : "compiled", result);`;

function run(caches: string, variables: Readonly<Record<string, string>> = {}): string {
  const env = { RELIGHT_CACHE: caches, SOURCE: "(() => 1)", KIND: "usual", ...variables };
  const flags = ["--disable-warning=ExperimentalWarning", "--input-type=module", "--eval", program];
  const { stdout, stderr } = spawnSync(process.execPath, flags, { env, encoding: "utf8" });
  return `${stdout}${stderr}`.trim();
}

const withCache = (test: (caches: string, file: string) => void) => () =>
  inTemporaryDirectory(async (caches) => {
    assert.equal(run(caches), "compiled 1");
    test(caches, join(caches, "code", "command"));
  });

describe("the cache of compiled code", { skip: process.platform === "win32" }, () => {
  it(
    "is private, outlives changes of V8's flags, and is written only by the first runs of a kind",
    withCache((caches, file) => {
      assert.deepEqual(
        [file, dirname(file)].map((path) => statSync(path).mode & 0o777),
        [0o600, 0o700],
      );
      assert.equal(run(caches), "cached 1");
      const content = readFileSync(file);
      run(caches);
      assert.ok(readFileSync(file).equals(content));
      run(caches, { KIND: "other" });
      assert.ok(!readFileSync(file).equals(content));
    }),
  );

  it(
    "is not used for another source of the same length",
    withCache((caches) => {
      assert.equal(run(caches, { SOURCE: "(() => 2)" }), "compiled 2");
    }),
  );

  it(
    "is replaced if it is damaged or cut off",
    withCache((caches, file) => {
      const content = readFileSync(file);
      for (const damaged of [content.with(-20, ~(content.at(-20) ?? 0)), content.subarray(0, -1), Buffer.alloc(0)]) {
        writeFileSync(file, damaged);
        assert.equal(run(caches), "compiled 1");
      }
      assert.equal(run(caches), "cached 1");
    }),
  );

  it(
    "is not used if others can write to it or to its directory",
    withCache((caches, file) => {
      chmodSync(file, 0o620);
      assert.deepEqual([run(caches), run(caches)], ["compiled 1", "cached 1"]);
      chmodSync(dirname(file), 0o777);
      assert.equal(run(caches), "compiled 1");
    }),
  );

  it(
    "is neither read nor written in the name of another user",
    { skip: process.getuid?.() !== 0 },
    withCache((caches, file) => {
      chownSync(file, 12_345, 12_345);
      assert.equal(run(caches), "compiled 1");
      chownSync(caches, 12_345, 12_345);
      assert.equal(run(join(caches, "new")), "compiled 1");
      assert.ok(!existsSync(join(caches, "new")));
    }),
  );

  it(
    "costs only time if it cannot be written, or is switched off",
    withCache((caches, file) => {
      assert.equal(run(join(file, "below-a-file")), "compiled 1");
      assert.equal(run(caches, { NODE_DISABLE_COMPILE_CACHE: "1" }), "compiled 1");
    }),
  );
});
