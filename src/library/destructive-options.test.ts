import assert from "node:assert/strict";
import { utimes } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { recordSite, writeEmptyBackups } from "../../test/support/restore-targets.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { recordPolicy } from "../maintenance/retention/recorded-policy.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { dayMs } from "../time/duration.ts";
import { openRepository } from "./index.ts";

/** Two sites, each with two backups of the streams A and B. `library` is opened for the second site. */
async function createSites(directory: string) {
  const store = new DiskStore(directory);
  const whole = await Repository.init(store, undefined);
  const sites = await Array.fromAsync(["first", "prod"], async (name, index) => {
    const site = whole.ofSite(await recordSite(whole, index + 1, name));
    for (const age of [300, 200]) await writeEmptyBackups(site, { "APP/A": {}, "APP/B": {} }, age);
    return site;
  });
  const countPerSite = (prefix: string) =>
    Array.fromAsync(sites, async (site) => (await site.store.list(prefix)).length);
  return { store, prod: sites[1]!, countPerSite, library: await openRepository(directory, { site: "prod" }) };
}

it("forget() deletes only in the selected site, and not in a dry run", () =>
  inTemporaryDirectory(async (directory) => {
    const { store, library } = await createSites(directory);
    const before = await store.list("");
    const planned = await library.forget({ last: 1 }, { dryRun: true });
    assert.deepEqual(await store.list(""), before);
    assert.deepEqual(await library.forget({ last: 1 }), planned);
    assert.equal((await library.snapshots()).length, 1);
    assert.equal((await (await openRepository(directory, { site: "first" })).snapshots()).length, 2);
  }));

it("forget() keeps the backups of other streams, and those that a recorded rule keeps", () =>
  inTemporaryDirectory(async (directory) => {
    const { prod, library } = await createSites(directory);
    assert.deepEqual(await library.forget({ last: 1, streams: ["A"] }), []);
    await recordPolicy(prod, { last: 1, perStream: [{ match: "B", last: 2 }] });
    assert.deepEqual(await library.forget({ last: 1 }), []);
    assert.equal((await library.forget({ last: 1, streams: ["B"] })).length, 1);
  }));

it("prune() deletes only in the selected site, after a day, and not in a dry run", () =>
  inTemporaryDirectory(async (directory) => {
    const { store, library, countPerSite } = await createSites(directory);
    const allSites = await openRepository(directory);
    await allSites.forget({ last: 1 });
    await allSites.prune();
    async function countPacksAfter(days: number, options?: { dryRun: boolean }): Promise<number[]> {
      for (const { name, modified } of await store.list("")) {
        const time = new Date(modified.getTime() - days * dayMs);
        await utimes(join(directory, name), time, time);
      }
      await library.prune(options);
      return await countPerSite("packs/");
    }
    assert.deepEqual(await countPacksAfter(0.9), [2, 2]);
    assert.deepEqual(await countPacksAfter(0.2, { dryRun: true }), [2, 2]);
    assert.deepEqual(await countPacksAfter(0), [2, 1]);
  }));

it("restore() creates only the selected stream from the selected backup, and never changes a live one", () =>
  inTemporaryDirectory(async (directory) => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    const { api } = session;
    const connection = { server: server.url };
    const publish = () => api.connection.request("A", "message", { timeout: 30_000 });
    await Repository.init(new DiskStore(directory), undefined);
    const library = await openRepository(directory);
    for (const name of ["A", "B"]) await createStream(api.connection, { name, subjects: [name] });
    await publish();
    const { snapshot } = await library.backup(connection);
    await publish();
    await library.backup(connection);
    await api.connection.request("$JS.API.STREAM.DELETE.B", "", { timeout: 30_000 });

    await assert.rejects(library.restore(connection, { streams: ["A"], at: snapshot }), { code: "STREAM_EXISTS" });
    await assert.rejects(library.restore(connection, { as: "COPY" }), { code: "USAGE" });
    await library.restore(connection, { streams: ["A"], at: snapshot, as: "COPY" });
    const { streams } = await api.streams();
    assert.deepEqual(streams.map(({ config, state }) => `${config.name} ${state.messages}`).sort(), ["A 2", "COPY 1"]);
  }));
