import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { root } from "../project-root.ts";

const units = join(root, "deploy", "systemd");
const skip = spawnSync("systemd-analyze", ["--version"]).status !== 0 && "systemd-analyze is not installed";

it("systemd finds no fault in the units and their hardening", { skip }, () => {
  const files = globSync("*.{service,timer}", { cwd: units });
  assert.equal(files.length, 3);
  const { status, stderr } = spawnSync("systemd-analyze", ["verify", "--man=no", ...files], {
    cwd: units,
    encoding: "utf8",
    // Its own units are found besides.
    env: { ...process.env, SYSTEMD_UNIT_PATH: `${units}:` },
  });
  // It also tells what is wrong with other units of the host.
  const faults = stderr.split("\n").filter((line) => line.includes("relight"));
  assert.deepEqual([status, faults], [0, []]);
});
