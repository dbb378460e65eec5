import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { newKeyPair } from "../repository/packs/keys.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { inParallel } from "../system/in-parallel.ts";
import { buildProgram, everyCommand } from "./build-program.ts";
import { commandPath } from "./command-path.ts";

/**
 * These commands change no backups or streams. A drill only records its result, and the page asks before each change.
 */
const readers =
  /^(?:snapshots|show|verify|key list|site ls|ls|find|cat|export|diff|stats|status|drill (?:list|restore|verify-report)|check|log|report|web|web changes)$/;

/** These only read the repository. */
const ofClusters = /^(?:cluster|server) /;

describe("--dry-run", () => {
  it("is an option of every command that writes into a repository, and then nothing is written", async () => {
    await using story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 1);
    const server = ["-s", story.server.url];
    // Deriving keys from passwords takes long.
    const { identity, recipient } = await newKeyPair();
    await writeFile(story.path("identity"), identity as string);
    const stores = ["one", "other"].map((name) => new DiskStore(story.path(name)));
    const [one, other] = stores as [DiskStore, DiskStore];
    const opened = ["--identity", story.path("identity")];
    const run = checkedJson(
      story.directory,
      (command) => ({ restore: "stream-restore", undo: "undo" })[command ?? ""] ?? "repository",
    );
    for (const { address } of stores) await run(0, "init", "-r", address, "--recipient", recipient);
    await run(0, "backup", "-r", one.address, ...opened, ...server);
    await run(0, "export-dir", "latest", story.path("all"), "-r", one.address, ...opened);
    await run(0, "hold", "latest", "-r", one.address, ...opened);
    const guest = await newKeyPair();
    const { id } = await run(0, "key", "add", "--recipient", guest.recipient, "-r", one.address, ...opened);
    await story.fill("LOGS", 1);
    await using empty = await StoryServer.start("2.15");
    await run(0, "backup", "--allow-empty", "--site", "empty", "-r", one.address, ...opened, "-s", empty.server.url);

    const lines: Readonly<Record<string, readonly string[]>> = {
      init: ["--recipient", recipient],
      setup: ["--yes", ...server],
      backup: server,
      restore: ["latest", "ORDERS", "--as", "COPY", ...server],
      undo: ["ORDERS", ...server],
      forget: ["--keep-last", "1"],
      prune: ["--grace", "0s"],
      "export-dir": ["latest", story.path("new"), "--site", "site-1"],
      "key add": ["--recipient", recipient],
      "key remove": [String(id)],
      "key rotate": [],
      copy: ["--to", other.address, "--to-identity", story.path("identity")],
      hold: ["latest", "--site", "site-1"],
      "site keep": ["site-1"],
      "site move": ["site-1", ...server],
      "site rename": ["site-1", "prod"],
      "site remove": ["empty"],
      thaw: [],
      release: ["latest", "--site", "site-1"],
      import: [story.path("all"), "--site", "site-1"],
    };
    const commands = everyCommand(buildProgram())
      .filter(({ options }) => options.some(({ long }) => long === "--repository"))
      .map(commandPath);
    assert.deepEqual(
      commands.filter((name) => !readers.test(name) && !ofClusters.test(name)).sort(),
      Object.keys(lines).sort(),
    );

    const objects = async (): Promise<unknown> => [await one.list(""), await other.list("")];
    const before = await objects();
    const results = new Map<string, Record<string, unknown>>();
    await inParallel(Object.entries(lines), 3, async ([name, args]) => {
      const place = name === "init" ? ["-r", story.path("new")] : ["-r", one.address, ...opened];
      results.set(name, await run(0, ...name.split(" "), ...args, ...place, "--dry-run"));
    });
    assert.deepEqual(await objects(), before);
    assert.deepEqual(await new DiskStore(story.path("new")).list(""), []);
    assert.equal((await story.session.api.streams()).streams.length, 2);
    const planned = results.get("backup")?.streams as { stream: string; how: string; new_messages: number }[];
    assert.deepEqual(planned.map(({ stream, how, new_messages: messages }) => [stream, how, messages]).sort(), [
      ["LOGS", "whole", 64],
      ["ORDERS", "unchanged", 0],
    ]);
  });
});
