import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

const asNode24 = ["--import", 'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"24.21.0"})'];

for (const entry of ["bin/relight.js", "scripts/run.mjs"]) {
  it(`${entry} says which Node it needs`, () => {
    const path = fileURLToPath(new URL(`../../${entry}`, import.meta.url));
    const { status, stderr } = spawnSync(process.execPath, [...asNode24, path, "--version"], { encoding: "utf8" });
    assert.equal(status, 1);
    assert.match(stderr, /Node 26 or newer/);
  });
}
