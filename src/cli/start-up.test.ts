import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { build } from "esbuild";

// Many commands need no server. The others can load the client while they derive the key from the password.
it("the command line starts without loading the NATS client", async () => {
  const main = "src/cli/main.ts";
  const { metafile } = await build({
    absWorkingDir: join(import.meta.dirname, "../.."),
    entryPoints: [main],
    bundle: true,
    platform: "node",
    packages: "external",
    write: false,
    metafile: true,
    logLevel: "error",
  });
  const chains = new Map([[main, main]]);
  for (const [file, chain] of chains) {
    for (const { path, kind } of metafile.inputs[file]?.imports ?? [])
      if (kind !== "dynamic-import" && !chains.has(path)) chains.set(path, `${chain} > ${path}`);
  }
  assert.ok(chains.has("commander"));
  const toClient = [...chains].flatMap(([path, chain]) => (path.startsWith("@nats-io/") ? chain : []));
  assert.deepEqual(toClient, []);
});
