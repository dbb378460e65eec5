import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";

/** Only the first process gets this flag, so only that one takes itself for Node 20. */
const asNode20 = ["--import", 'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"20.19.0"})'];

const program = `
export const main = (words) => new Promise((resolve) => {
  const alive = setTimeout(resolve, 60_000, 1);
  process.on("SIGTERM", () => resolve(130, clearTimeout(alive)));
  console.log(JSON.stringify([process.versions.node, ...words]));
});`;

it("under Node 20, the command runs with the project's Node", { skip: process.platform === "win32" }, async () => {
  await inTemporaryDirectory(async (root) => {
    for (const folder of ["bin", "dist/program", "node_modules/node/bin"])
      mkdirSync(join(root, folder), { recursive: true });
    const command = [...asNode20, join(root, "bin", "relight.js"), "undo", "two words"];
    copyFileSync(new URL("../../bin/relight.js", import.meta.url), join(root, "bin", "relight.js"));
    writeFileSync(join(root, "package.json"), '{ "type": "module" }');
    writeFileSync(join(root, "dist", "program", "main.js"), program);
    const refused = spawnSync(process.execPath, command, { encoding: "utf8" });
    assert.equal(refused.status, 1);
    assert.match(refused.stderr, /Node 22\.15 or newer is needed/);

    symlinkSync(process.execPath, join(root, "node_modules", "node", "bin", "node"));
    const child = spawn(process.execPath, command, { timeout: 60_000 });
    const ended = once(child, "close");
    const [said] = await Promise.race([once(child.stdout, "data"), ended]);
    child.kill("SIGTERM");
    assert.deepEqual(JSON.parse(String(said)), [process.versions.node, "undo", "two words"]);
    assert.deepEqual(await ended, [130, null]);
  });
});
