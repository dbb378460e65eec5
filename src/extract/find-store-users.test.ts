import assert from "node:assert/strict";
import { mkdir, open, rename, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fillStream } from "../../test/support/fill.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { findStoreUsers, type StoreUser } from "./find-store-users.ts";

const linux = { skip: process.platform !== "linux" && "only Linux tells what processes do" };

/** The evidence about one process. */
async function evidence(directory: string, pid: number): Promise<readonly string[]> {
  const { checked, inUse } = await findStoreUsers(directory);
  assert.equal(checked, true);
  return inUse.filter((user: StoreUser) => user.pid === pid).map((user) => `${user.program} ${user.evidence}`);
}

describe("processes that use a store directory", linux, () => {
  it("include a server with the directory in its configuration, even without open files", async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    const { pid, storeDirectory } = server;
    const [one, ...others] = await evidence(storeDirectory, pid);
    assert.match(one ?? "", /^nats-server.* store_dir from configuration file .*server\.conf$/);
    assert.deepEqual(others, []);
    await server.terminate("SIGTERM");
    assert.deepEqual(await evidence(storeDirectory, pid), []);
  });

  it("include a server with open files there, whatever its arguments say", async () => {
    await using server = await LocalServer.start({ version: "2.10" });
    await using session = await openTestSession(server.url);
    await createStream(session.api.connection, { name: "S", subjects: ["s"] });
    await fillStream(session.api.connection, "S", { messages: 10, size: 300, kind: "json", subjects: ["s"] });
    await writeFile(join(server.directory, "server.conf"), "port: 4222");
    const [one] = await evidence(server.storeDirectory, server.pid);
    assert.match(one ?? "", /^nats-server.* open file: .*\.blk$/);
  });

  it("are found by the directory itself, under any path, and by the command line", () =>
    inTemporaryDirectory(async (directory) => {
      const store = join(directory, "store");
      const link = join(directory, "link");
      await mkdir(store);
      await symlink(store, link);
      await using configured = await LocalServer.start({ version: "2.14", storeDirectory: link });
      assert.match((await evidence(store, configured.pid))[0] ?? "", /store_dir from configuration file /);
      await using called = await LocalServer.start({
        version: "2.14",
        jetStreamEnabled: false,
        args: ["-js", "-sd", link],
      });
      assert.match((await evidence(store, called.pid))[0] ?? "", /store_dir from the command line$/);
    }));

  it("do not include a server with another store", () =>
    inTemporaryDirectory(async (directory) => {
      await using server = await LocalServer.start({ version: "2.15" });
      assert.deepEqual(await evidence(directory, server.pid), []);
    }));

  it("are unclear if the configuration of a server cannot be read", () =>
    inTemporaryDirectory(async (directory) => {
      await using server = await LocalServer.start({ version: "2.15" });
      await rename(join(server.directory, "server.conf"), join(server.directory, "moved.conf"));
      const { unclear } = await findStoreUsers(directory);
      const about = unclear.filter(({ pid }) => pid === server.pid);
      assert.deepEqual(
        about.map((user) => user.evidence),
        ["cannot read its arguments or configuration"],
      );
    }));

  it("do not include this process", () =>
    inTemporaryDirectory(async (directory) => {
      await mkdir(join(directory, "jetstream"));
      await using file = await open(join(directory, "jetstream", "x"), "w");
      assert.ok(file.fd > 0);
      assert.deepEqual(await evidence(directory, process.pid), []);
    }));

  it("cannot be found without /proc", async () => {
    const users = await findStoreUsers("/", "/does-not-exist");
    assert.deepEqual(users, { checked: false, inUse: [], unclear: [] });
  });
});
