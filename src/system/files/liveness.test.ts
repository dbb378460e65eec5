import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { FileLock } from "./file-lock.ts";
import { hasDied, showLife } from "./liveness.ts";
import { removeDeadScratch } from "./scratch-directory.ts";

const moduleOf = (name: string): string => JSON.stringify(new URL(name, import.meta.url).href);

describe("a process of another container", { skip: process.platform !== "linux" }, () => {
  it("keeps its lock and its scratch directory while it is paused, and loses both when it is killed", () =>
    inTemporaryDirectory(async (top) => {
      // Longer than the path of a socket may be.
      const directory = join(top, "x".repeat(120));
      mkdirSync(directory);
      const lock = join(directory, "a.lock");
      const code = `await (await import(${moduleOf("file-lock.ts")})).FileLock.take(process.argv[1] + "/a.lock", { waitMs: 0 });
await (await import(${moduleOf("scratch-directory.ts")})).scratchDirectory(process.argv[1]);
console.log("ready"); setTimeout(() => {}, 300_000);`;
      const other = spawn(process.execPath, ["--input-type=module", "-e", code, directory], { stdio: "pipe" });
      await once(other.stdout, "data");
      // Another PID namespace gives another mark.
      writeFileSync(lock, readFileSync(lock, "utf8").replace(/^\w+/, "00000000"));
      const scratch = readdirSync(directory).find((name) => name.startsWith(".scratch")) ?? "";
      renameSync(join(directory, scratch), join(directory, scratch.replace(/relight-\w+/, "relight-00000000")));
      const take = (): Promise<FileLock> => FileLock.take(lock, { waitMs: 0, what: "it" });
      try {
        other.kill("SIGSTOP");
        const before = readdirSync(directory);
        await assert.rejects(take(), { code: "LOCKED" });
        await removeDeadScratch(directory);
        assert.deepEqual(readdirSync(directory), before);
      } finally {
        other.kill("SIGKILL");
      }
      await once(other, "exit");
      await (await take())[Symbol.asyncDispose]();
      await removeDeadScratch(directory);
      assert.deepEqual(readdirSync(directory), []);
    }));

  it("has died if this host has booted since, and may run if it is on another machine", () =>
    inTemporaryDirectory(async (directory) => {
      await using _ = await showLife(directory, "own");
      const [host, , volume] = (readdirSync(directory)[0] ?? "").slice("own.".length).split("-");
      writeFileSync(join(directory, `rebooted.${host}-00000000-${volume}`), "");
      writeFileSync(join(directory, `remote.00000000-00000000-${volume}`), "");
      const found = await Promise.all(["own", "rebooted", "remote", "none"].map((name) => hasDied(directory, name)));
      assert.deepEqual(found, [false, true, false, false]);
    }));
});
