import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { archiveV2, type TestEntryV2 } from "../../test/support/natsarc-writer.ts";
import { runRelight, startRelight } from "../../test/support/relight-process.ts";
import { packS2 } from "../../test/support/test-archive.ts";
import { writeBackup } from "../../test/support/write-backup.ts";
import { editArchive } from "../archive/edit/edit-archive.ts";
import { readBackup } from "../archive/read-backup.ts";
import { ExitCode } from "../errors.ts";
import { compilePayloadPattern } from "../formats/edit/payload-pattern.ts";

const home = mkdtempSync(join(tmpdir(), "relight-payloads-"));
after(() => rmSync(home, { recursive: true, force: true }));

function backupOf(name: string, entries: readonly TestEntryV2[], subjects = ["a.>"]): string {
  const messages = entries.map((entry, index) => ({ ...entry, sequence: index + 1 }));
  writeBackup(join(home, name), packS2(archiveV2({ messages })), { format: "v2", config: { name, subjects } });
  return join(home, name);
}

const jsonLines = (stdout: string): Record<string, unknown>[] =>
  stdout
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line));

/** Takes exponential time in a run of x, and its lookahead keeps it from the linear engine. */
const endlessPattern = "^first|(?=x)(x+)+y";
const endless = { payload: "x".repeat(100) };
/** Puts `endless` into a later batch, so that output or progress shows when the filter is about to reach it. */
const filler = Array.from({ length: 25 }, () => ({ payload: crypto.getRandomValues(new Uint8Array(60_000)) }));

describe("a payload filter that needs backtracking", () => {
  it("selects messages, keys and the content of an edit", async () => {
    const entries = ["abab", "ab", "cdcd", "efef"].map((payload) => ({ name: `$KV.b.${payload}`, payload }));
    const backup = backupOf("KV_b", entries, ["$KV.b.>"]);
    const filters = ["--payload-match", "(..)\\1", "--exclude-payload-match", "^c"];
    const values = async (field: string, ...args: readonly string[]): Promise<unknown[]> =>
      jsonLines((await runRelight(home, ["archive", ...args, "--json"])).stdout).map((line) => line[field]);
    assert.deepEqual(await values("data", "export", backup, ...filters), ["abab", "efef"]);
    assert.deepEqual(await values("data", "find", backup, ...filters, "--first-seq", "2", "--limit", "1"), ["efef"]);
    assert.deepEqual(await values("key", "ls", backup, ...filters), ["abab", "efef"]);
    await values("", "edit", backup, join(home, "edited"), ...filters);
    assert.deepEqual(await values("data", "export", join(home, "edited")), ["abab", "efef"]);
  });

  it("does not keep a search from stopping at Ctrl-C", async (context) => {
    const backup = backupOf("FIND", [{ payload: "first" }, ...filler, endless]);
    const { child, ended } = startRelight(home, ["archive", "find", backup, "--payload-match", endlessPattern]);
    context.after(() => void child.kill("SIGKILL"));
    await Promise.race([once(child.stdout ?? child, "data"), ended]);
    await sleep(500);
    child.kill("SIGINT");
    assert.equal((await ended).code, ExitCode.cancelled);
  });

  it("does not keep an edit from stopping, which leaves no files", async () => {
    const [stored = assert.fail()] = await readBackup(backupOf("EDIT", [...filler, endless]));
    const parent = mkdtempSync(join(home, "out-"));
    const controller = new AbortController();
    const editing = editArchive(stored, {
      spec: { select: { payloads: [compilePayloadPattern(endlessPattern)] } },
      target: join(parent, "edited"),
      tool: "relight test",
      signal: controller.signal,
      onRead: (bytes) => void (bytes > 0 && setTimeout(() => controller.abort(), 500)),
    });
    await assert.rejects(editing, { code: "CANCELLED" });
    assert.deepEqual(readdirSync(parent), []);
  });
});

describe("an export to a pipe", () => {
  const payloads = Array.from({ length: 4000 }, (_, index) => `"${index}"`.repeat(80));
  const backup = backupOf(
    "PIPE",
    payloads.map((payload) => ({ payload })),
  );

  it("is complete although the reader pauses", async () => {
    const { child, ended } = startRelight(home, ["archive", "export", backup]);
    child.stdout?.once("data", () => {
      child.stdout?.pause();
      setTimeout(() => child.stdout?.resume(), 300);
    });
    assert.deepEqual(
      jsonLines((await ended).stdout).map(({ data }) => data),
      payloads,
    );
  });

  it("ends quietly when the reader leaves", async () => {
    const { child, ended } = startRelight(home, ["archive", "export", backup]);
    child.stdout?.once("data", () => child.stdout?.destroy());
    const { code, stderr } = await ended;
    assert.deepEqual({ code, stderr }, { code: ExitCode.ok, stderr: "" });
  });
});
