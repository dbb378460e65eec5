import assert from "node:assert/strict";
import { chmod, chown, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { ensureToken } from "./token-file.ts";
import { type Runtime, tokenHint } from "./token-hint.ts";

const chosen = "a-token-that-the-operator-has-chosen";

describe("the web UI's token file", () => {
  it("is created once, for its owner only, even by several processes at the same time", () =>
    inTemporaryDirectory(async (directory) => {
      const path = join(directory, "state", "relight", "web-token");
      const tokens = await Promise.all(Array.from({ length: 8 }, () => ensureToken(path, assert.fail)));
      assert.deepEqual(new Set(tokens), new Set([await ensureToken(path, assert.fail)]));
      assert.match(await readFile(path, "utf8"), /^[0-9a-f]{48}\n$/);
      assert.equal((await stat(path)).mode & 0o777, 0o600);
      assert.notEqual(await ensureToken(join(directory, "other"), assert.fail), tokens[0]);
    }));

  it("may be saved by an editor", () =>
    inTemporaryDirectory(async (directory) => {
      const path = join(directory, "web-token");
      await writeFile(path, `\uFEFF${chosen}\r\n`, { mode: 0o600 });
      assert.equal(await ensureToken(path, assert.fail), chosen);
    }));

  for (const [content, mode, cause] of [
    ["", 0o600, /does not contain a token/],
    ["hunter2\n", 0o600, /does not contain a token/],
    [chosen, 0o640, /is accessible to other users/],
    [chosen, 0o602, /is accessible to other users/],
  ] as const) {
    it(`is replaced if it has ${content.length} characters and mode ${mode.toString(8)}`, () =>
      inTemporaryDirectory(async (directory) => {
        const path = join(directory, "web-token");
        await writeFile(path, content);
        await chmod(path, mode);
        const log: string[] = [];
        assert.match(await ensureToken(path, (text) => log.push(text)), /^[0-9a-f]{48}$/);
        assert.match(log.join(), cause);
        assert.doesNotMatch(log.join(), /hunter2|chosen|[0-9a-f]{48}/);
      }));
  }

  it(
    "is not trusted if another user owns it",
    { skip: process.getuid?.() !== 0 && "only root can give a file away" },
    () =>
      inTemporaryDirectory(async (directory) => {
        const path = join(directory, "web-token");
        await writeFile(path, chosen, { mode: 0o600 });
        await chown(path, 65_534, 65_534);
        await assert.rejects(ensureToken(path, assert.fail), /is owned by another user/);
      }),
  );
});

it("tells a visitor a command that works where the web UI runs", () => {
  const hint = (runtime: Partial<Runtime>): string =>
    tokenHint({ path: "/my state/web-token", listen: "127.0.0.1:8420" }, { host: "backup-0", ...runtime });
  const command = "relight web url --listen 127.0.0.1:8420 --token-file '/my state/web-token'";
  for (const [runtime, ending] of [
    [{ user: { username: "alice", shell: "/bin/bash" } }, `on backup-0 as user alice: ${command}`],
    [{ user: { username: "relight", shell: "/usr/sbin/nologin" } }, `on backup-0: sudo -u relight ${command}`],
    [{ namespace: "nats" }, `run: kubectl exec backup-0 -n nats -- ${command}`],
    [{ isContainer: true }, `container: ${command}`],
  ] as const) {
    assert.ok(hint(runtime).endsWith(ending), hint(runtime));
  }
});
