import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertSameStream } from "../support/compare-streams.ts";
import { readStream, type StreamContents } from "../support/read-stream.ts";
import {
  type RelightProcess,
  type RelightRun,
  relightInShell,
  runRelight,
  startRelight,
} from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";
import type { TcpProxy } from "../support/tcp-proxy.ts";
import { isLong, widens } from "../support/tested-versions.ts";

describe("a restore that replaces a stream and is killed halfway", () => {
  let story: StoryServer;
  let proxy: TcpProxy;
  before(async () => {
    story = await StoryServer.start("2.15");
    ({ proxy } = await story.through());
    await mkdir(story.path("backups"));
  });
  after(() => story[Symbol.asyncDispose]());

  const relight = (...args: readonly string[]): Promise<RelightRun> =>
    runRelight(story.directory, [...args, "-s", proxy.url]);
  const backup = (name: string): string => story.path(join("backups", name));
  /** The notes, which are next to the safety backups. */
  const notes = (): string[] =>
    globSync("**/*.bring-back.txt", { cwd: story.directory }).filter((path) => !path.startsWith("."));

  /** A backup of an older state, and the current stream. */
  async function changed(name: string, mebibytes = 8): Promise<StreamContents> {
    await story.fill(name, mebibytes);
    assert.equal((await relight("stream", "backup", name, backup(name))).code, 0);
    await story.nc.request(`${name}.more`, "what only the live stream has");
    return readStream(story.nc, name);
  }

  function replace(name: string): RelightProcess {
    const args = ["stream", "restore", backup(name), "--if-exists", "replace", "--no-progress"];
    return startRelight(story.directory, [...args, "-s", proxy.url]);
  }

  /** The same, but the link stops once the old stream is deleted and the new one is partly sent. */
  async function replaceHalfWay(name: string): Promise<RelightProcess> {
    const stalled = proxy.stallAfter("toServer", 2 ** 20);
    const run = replace(name);
    await Promise.race([stalled, run.ended]);
    assert.equal(await story.session.api.findStream(name), undefined);
    return run;
  }

  /** Waits until the note exists, and then some milliseconds more. */
  async function untilNoted({ ended }: RelightProcess, milliseconds: number): Promise<void> {
    let over = false;
    void ended.then(() => {
      over = true;
    });
    while (notes().length === 0 && !over) await sleep(1);
    await sleep(milliseconds);
  }

  /** Runs a command of a note in a shell, exactly as it is printed there. */
  async function typed(text: string): Promise<number | null> {
    const command = text.match(/^ {2}(relight .*)$/m)?.[1];
    assert.ok(command, text);
    const shell = `relight() { ${relightInShell()} "$@"; }; ${command}`;
    const kept = Object.entries(process.env).filter(([name]) => !/^(NATS_|NODE_TEST|XDG_)/.test(name));
    const env = { ...Object.fromEntries(kept), HOME: story.directory, XDG_CONFIG_HOME: story.directory };
    const child = spawn("sh", ["-c", shell], { env, cwd: "/", stdio: "ignore" });
    return new Promise((resolve) => child.once("exit", resolve));
  }

  it("BD-40: killed at any moment: the stream is complete, or the command in the note restores it", async () => {
    let live = await changed("KILLED");
    // Halfway first, because then the stream is certainly deleted.
    const moments = [undefined, ...Array.from({ length: isLong ? 200 : 2 }, (_, index) => index * (isLong ? 10 : 100))];
    for (const milliseconds of moments) {
      const run = milliseconds === undefined ? await replaceHalfWay("KILLED") : replace("KILLED");
      if (milliseconds !== undefined) await untilNoted(run, milliseconds);
      run.child.kill("SIGKILL");
      const { signal } = await run.ended;
      proxy.resume();
      const [note] = notes();
      if (!(await story.session.api.findStream("KILLED"))) assert.ok(note, "it is missing, and nothing says so");
      if (note) {
        assert.equal(await typed(readFileSync(story.path(note), "utf8")), 0);
        assert.deepEqual(notes(), []);
      }
      const now = await readStream(story.nc, "KILLED");
      if (now.info.state.last_seq === live.info.state.last_seq) assertSameStream(live, now, { created: true });
      else {
        // The restore had finished, so the safety backup has the old stream.
        assert.equal(now.info.state.last_seq, live.info.state.last_seq - 1);
        await story.nc.request("KILLED.more", "what only the live stream has");
        live = await readStream(story.nc, "KILLED");
      }
      if (signal === null) break;
    }
  });

  it(
    "killed by a second Ctrl-C: prints how to bring the stream back, and so does the next command",
    widens,
    async () => {
      // More than is sent without acknowledgements, or what is under way could complete the stream after the kill.
      const live = await changed("TWICE", 24);
      const { child, ended } = await replaceHalfWay("TWICE");
      child.kill("SIGINT");
      await once(child.stderr as Readable, "data");
      child.kill("SIGINT");
      const { code, stderr } = await ended;
      proxy.resume();
      assert.equal(code, 130);
      const [note = ""] = notes();
      const text = readFileSync(story.path(note), "utf8");
      const command = /^ {2}(relight .*)$/m.exec(text)?.[1] ?? "none";
      assert.ok(stderr.includes(`"TWICE" is missing or incomplete`) && stderr.includes(command), stderr);
      assert.equal(await story.session.api.findStream("TWICE"), undefined);
      for (const [expected, ...args] of [
        [0, "stream", "ls"],
        [1, "stream", "info", "TWICE"],
        [1, "stream", "backup", "TWICE", story.path("none")],
        [3, "account", "backup", story.path("all-but-one")],
      ] as const) {
        const next = await relight(...args);
        assert.equal(next.code, expected, next.stderr);
        assert.ok(next.stderr.includes('"TWICE" is missing') && next.stderr.includes(command), next.stderr);
      }
      assert.equal(await typed(text), 0);
      assertSameStream(live, await readStream(story.nc, "TWICE"), { created: true });
      assert.equal((await relight("stream", "ls")).stderr, "");
    },
  );

  it("after a closed terminal or a broken pipe, the stream is still put back", widens, async () => {
    const live = await changed("CLOSED");
    const closed = await replaceHalfWay("CLOSED");
    closed.child.kill("SIGHUP");
    proxy.resume();
    assert.equal((await closed.ended).code, 130);
    assertSameStream(live, await readStream(story.nc, "CLOSED"), { created: true });
    const unread = replace("CLOSED");
    unread.child.stdout?.destroy();
    assert.equal((await unread.ended).code, 0);
    assert.equal((await story.session.api.streamInfo("CLOSED")).state.last_seq, live.info.state.last_seq - 1);
    assert.deepEqual(notes(), []);
  });

  it("BD-41: killed while a stream in memory is half-made: it does not count as the restored stream", async () => {
    await story.fill("HALF", 12, { storage: "memory" });
    const contents = await readStream(story.nc, "HALF");
    assert.equal((await relight("stream", "backup", "HALF", backup("HALF"))).code, 0);
    await story.session.api.deleteStream("HALF");
    const args = ["stream", "restore", backup("HALF"), "--no-progress", "-s", proxy.url];
    const stalled = proxy.stallAfter("toServer", 4 * 2 ** 20);
    const { child, ended } = startRelight(story.directory, args);
    await Promise.race([stalled, ended]);
    child.kill("SIGKILL");
    await ended;
    proxy.resume();
    assert.ok((await story.session.api.streamInfo("HALF")).state.messages < contents.messages.length);
    assert.match((await relight("stream", "info", "HALF")).stderr, /"HALF" is incomplete because .*interrupted/);
    assert.equal((await relight("stream", "backup", "HALF", story.path("half-of-it"))).code, 3);
    // `skip` keeps a stream that exists. This one is a leftover, so it is restored again.
    assert.equal((await relight("stream", "restore", backup("HALF"), "--if-exists", "skip")).code, 0);
    assertSameStream(contents, await readStream(story.nc, "HALF"));
    assert.equal((await relight("stream", "ls")).stderr, "");
  });
});
