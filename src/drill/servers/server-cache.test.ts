import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { chmod, chown, mkdir, readdir, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { versionTeller, writeProgram } from "../../../test/support/stand-in-program.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { findServer } from "./find-server.ts";
import { whyForeign } from "./foreign-paths.ts";
import { type ServerSource, serverVersionOf } from "./run-program.ts";
import { addToCache, cachedServer, serverCache } from "./server-cache.ts";

/** Runs `work` while the system's temporary directory is another one. */
async function withTmpdir<Result>(directory: string, work: () => Promise<Result>): Promise<Result> {
  const before = process.env.TMPDIR;
  process.env.TMPDIR = directory;
  try {
    assert.equal(tmpdir(), directory);
    return await work();
  } finally {
    if (before === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = before;
  }
}

describe("the cache of servers", () => {
  it("is below the first of the directories in the environment", () =>
    inTemporaryDirectory(async (scratch) => {
      const at = (name: string): string => join(scratch, name);
      const home = { HOME: at("home") };
      const xdg = { ...home, XDG_CACHE_HOME: at("xdg") };
      assert.equal(await serverCache({ ...xdg, RELIGHT_CACHE: at("own") }), at("own/nats-server"));
      assert.equal(await serverCache(xdg), at("xdg/relight/nats-server"));
      assert.equal(await serverCache(home), at("home/.cache/relight/nats-server"));
    }));

  it("is a private temporary directory without a writable home", () =>
    inTemporaryDirectory((scratch) =>
      withTmpdir(scratch, async () => {
        for (const env of [{}, { HOME: "" }, { HOME: "/dev/null/nobody" }]) {
          const cache = await serverCache(env);
          assert.ok(cache.startsWith(`${scratch}/relight-cache-`), cache);
          assert.equal((await stat(join(cache, ".."))).mode & 0o777, 0o700);
        }
      }),
    ));

  it("is never a temporary directory that others can write to", () =>
    inTemporaryDirectory((scratch) =>
      withTmpdir(scratch, async () => {
        const cache = await serverCache({});
        await chmod(join(cache, ".."), 0o777);
        await assert.rejects(serverCache({}), /set RELIGHT_CACHE/);
      }),
    ));

  it("trusts the user, the user's groups and root", () => {
    const isTrusted = (uid: number, gid: number, mode: number): boolean =>
      whyForeign({ uid, gid, mode }, { uid: 1000, groups: [1000] }) === undefined;
    assert.ok(isTrusted(1000, 5, 0o755) && isTrusted(0, 0, 0o755) && isTrusted(1000, 1000, 0o775));
    assert.ok(!isTrusted(1001, 1000, 0o755) && !isTrusted(1000, 5, 0o775) && !isTrusted(1000, 1000, 0o757));
  });

  it("is not used if others can change one of its servers", () =>
    inTemporaryDirectory((scratch) =>
      withTmpdir(scratch, async () => {
        const env = { RELIGHT_CACHE: join(scratch, "named") };
        const cache = await serverCache(env);
        const server = await writeProgram(cachedServer(cache, "2.15.1"), versionTeller("2.15.1"));
        for (const path of [cache, join(cache, "2.15.1"), server]) {
          const told: string[] = [];
          await chmod(path, 0o777);
          assert.notEqual(await serverCache(env, (why) => told.push(why)), cache);
          assert.deepEqual(told, [`${path} is writable by other users`]);
          await chmod(path, 0o755);
        }
        assert.equal(await serverCache(env), cache);
      }),
    ));

  it("of a user is neither run nor written by root with that HOME", { skip: process.getuid?.() !== 0 }, () =>
    inTemporaryDirectory((scratch) =>
      withTmpdir(scratch, async () => {
        const HOME = join(scratch, "home");
        const ran = join(scratch, "ran");
        await mkdir(HOME);
        await chown(HOME, 12_345, 12_345);
        await serverCache({ HOME });
        assert.deepEqual(await readdir(HOME), []);

        const cached = cachedServer(join(HOME, ".cache/relight/nats-server"), "2.15.1");
        await writeProgram(cached, versionTeller("2.15.1"));
        await writeFile(cached, `#!/bin/sh\n: > ${ran}\necho nats-server: v2.15.1\n`);
        const source: ServerSource = {
          name: "go",
          title: "a source of the test",
          async fetch(version, target, env) {
            assert.deepEqual([env.HOME, env.GOPATH], [undefined, scratch]);
            await writeProgram(target, versionTeller(version));
          },
        };
        const steps: string[] = [];
        const env = { HOME, GOPATH: scratch, RELIGHT_SERVER_DIRECTORY: "" };
        const onStep = (text: string): void => void steps.push(text);
        const { path, from } = await findServer({ version: "2.15.1", env, sources: [source], onStep });
        assert.deepEqual([from, path.startsWith(HOME), existsSync(ran)], ["go", false, false]);
        assert.equal(steps[0], `skipping the nats-server cache: ${HOME} is owned by another user (uid 12345)`);
      }),
    ),
  );

  it("accepts only a binary of the right version", () =>
    inTemporaryDirectory(async (scratch) => {
      const cache = join(scratch, "cache");
      const good = await writeProgram(join(scratch, "good"), versionTeller("2.15.1"));
      const broken = join(scratch, "broken");
      await writeFile(broken, "no program");
      await assert.rejects(addToCache(cache, "2.15.0", good), /expected version \S+, but found 2\.15\.1/);
      await assert.rejects(addToCache(cache, "2.15.1", broken));
      assert.deepEqual(await readdir(join(cache, "2.15.0")), []);
      assert.deepEqual(await readdir(join(cache, "2.15.1")), []);
      assert.equal(await addToCache(cache, "2.15.1", good), cachedServer(cache, "2.15.1"));
      assert.equal(await serverVersionOf(cachedServer(cache, "2.15.1")), "2.15.1");
    }));

  it("never has a partial file while several processes add and run the same server", () =>
    inTemporaryDirectory(async (scratch) => {
      const cache = join(scratch, "cache");
      const good = await writeProgram(join(scratch, "good"), versionTeller("2.15.1"));
      await mkdir(cache);
      const paths = await Promise.all(
        Array.from({ length: 12 }, async () => {
          const path = await addToCache(cache, "2.15.1", good);
          assert.equal(await serverVersionOf(path), "2.15.1");
          return path;
        }),
      );
      assert.equal(new Set(paths).size, 1);
      assert.equal((await readdir(join(cache, "2.15.1"))).length, 1);
    }));
});
