import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { partialName, removeDeadLeftovers } from "./dead-leftovers.ts";

/** The process id of a dead process. */
const dead = String(spawnSync(process.execPath, ["-e", ""]).pid);
const nameOf = async (pid: string | number): Promise<string> =>
  (await partialName("orders")).replace(`-${process.pid}-`, `-${pid}-`);

describe("leftovers of killed processes beside a backup", () => {
  it("are removed, and nothing else", () =>
    inTemporaryDirectory(async (directory) => {
      const gone = [await nameOf(dead), `${await nameOf(dead)}.removing`];
      const stays = [
        // A live process of ours, and one of another user.
        await nameOf(process.pid),
        await nameOf(1),
        // The only copy of a good backup.
        `${await nameOf(dead)}.replaced`,
        // Leftovers of another machine, an older Relight, another backup and the user.
        (await nameOf(dead)).replace(/relight-[0-9a-f]{8}/, "relight-00000000"),
        ".orders.relight-00112233.partial",
        (await nameOf(dead)).replace("orders", "orders2"),
        `${await nameOf(dead)}.mine`,
        "orders",
      ];
      for (const name of [...gone, ...stays]) {
        mkdirSync(join(directory, name));
        writeFileSync(join(directory, name, "archive.partial"), "x");
      }
      await removeDeadLeftovers(directory, "orders");
      assert.deepEqual(readdirSync(directory).sort(), [...stays].sort());
    }));

  it("include a replaced older backup if the new one is complete", () =>
    inTemporaryDirectory(async (directory) => {
      const replaced = `${await nameOf(dead)}.replaced`;
      for (const name of [replaced, "orders"]) mkdirSync(join(directory, name));
      await removeDeadLeftovers(directory, undefined, () => false);
      assert.deepEqual(readdirSync(directory), [replaced, "orders"]);
      await removeDeadLeftovers(directory, undefined, (target) => target === join(directory, "orders"));
      assert.deepEqual(readdirSync(directory), ["orders"]);
    }));

  it("are none if the directory does not exist", () => removeDeadLeftovers("/nowhere/at/all", "orders"));
});
