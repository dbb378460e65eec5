import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { logIn } from "./accounts/log-in.ts";
import type { StreamConfig } from "./api-types.ts";
import { resolveConnectionSettings } from "./connection/resolve-connection-settings.ts";
import { interimNames } from "./restore-leftovers.ts";
import type { Session } from "./session.ts";
import { setAside } from "./set-aside-config.ts";
import { StreamLock } from "./stream-lock.ts";
import { unfinishedRestore, unfinishedRestores } from "./unfinished-restore.ts";

describe("a stream with the mark of a restore", () => {
  let server: LocalServer;
  let viewer: Session;
  const open = (name: string): StreamConfig => ({ name, subjects: [`${name}.>`] });
  const create = async (config: StreamConfig): Promise<StreamConfig> => (await viewer.api.createStream(config)).config;
  const runOf = async (config: StreamConfig, { api } = viewer) => (await unfinishedRestore(api, config))?.run;

  before(async () => {
    const users = '[{user: app, password: x}, {user: narrow, password: x, permissions: {publish: "$JS.API.>"}}]';
    server = await LocalServer.start({
      version: "2.15",
      config: `no_auth_user: app\nauthorization: {timeout: 60, users: ${users}}`,
    });
    viewer = await openTestSession(server.url);
  });
  after(async () => {
    await viewer?.[Symbol.asyncDispose]();
    await server?.[Symbol.asyncDispose]();
  });

  it("belongs to a killed restore as soon as the holder of its lock is gone", async () => {
    const config = await create(setAside(open("A"), "blocked"));
    await using runner = await openTestSession(server.url);
    using lock = new StreamLock({}, runner.api);
    await lock.take(["OTHER"]);
    assert.equal(await runOf(config), "killed");
    await lock.take(["A"]);
    assert.equal(await runOf(config), "running");
    await runner.api.connection.close();
    assert.equal(await runOf(config), "killed");
  });

  it("is not reported if its restore has ended since it was listed", async () => {
    const config = await create(setAside(open("B"), "restored"));
    await viewer.api.updateStream({ ...config, ...open("B") });
    assert.equal(await runOf(config), undefined);
  });

  it("is not called killed by a user who may not ask", async () => {
    const config = await create(setAside(open("C"), "blocked"));
    const settings = resolveConnectionSettings(
      { server: server.url, user: "narrow", password: "x", context: false },
      {},
    );
    await using narrow = await logIn({}, { settings });
    assert.equal(await runOf(config, narrow), "unknown");
  });

  it("may be half-made or temporary, and then the lock of the restored stream counts", async () => {
    const id = "d9CFA4WvEZKRWLzdJcP0Ki";
    const configs = [
      await create(open("D")),
      await create({ ...open("E"), description: interimNames.description(id) }),
      await create({ name: interimNames.origin("F", id), subjects: [interimNames.originSubject(id)] }),
    ];
    await using runner = await openTestSession(server.url);
    using lock = new StreamLock({}, runner.api);
    await lock.take(["F"]);
    const found = await unfinishedRestores(
      viewer.api,
      configs.map((config) => ({ config })),
    );
    assert.deepEqual(
      found.map(({ of, kind, run }) => `${of} ${kind} ${run}`),
      ["E half-made killed", "F origin running"],
    );
  });
});
