import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdir, readFile, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { promisify } from "node:util";
import { builtRelight } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { ExitCode } from "../errors.ts";
import { unwrapDataKey } from "../repository/packs/data-keys.ts";
import { Repository } from "../repository/repository.ts";
import { snapshotId } from "../repository/snapshots/snapshot.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

it("the cache of data keys is encrypted, can be damaged or deleted, and hides no damage", async () => {
  await inTemporaryDirectory(async (directory) => {
    const [location, cache] = [join(directory, "repository"), join(directory, "cache", "data-keys")];
    const repository = await Repository.init(new DiskStore(location), { password: "secret" });
    const names: string[] = [];
    for (let index = 0; index < 150; index++) {
      const time = new Date();
      const run = { started: time.toISOString(), finished: time.toISOString(), tool: "", server: "", addedBytes: 0 };
      names.push(await repository.writeSnapshot({ ...run, id: snapshotId(time), streams: [], unexpected: [] }));
    }
    const home = { HOME: directory, XDG_CONFIG_HOME: directory, XDG_STATE_HOME: directory };
    const env = { ...home, RELIGHT_CACHE: join(directory, "cache"), RELIGHT_PASSWORD: "secret" };
    const relight = async (command: string) => {
      const running = promisify(execFile)(process.execPath, [builtRelight, command, "--json", "-r", location], { env });
      const { stdout, code = 0 } = await running.catch((failure) => failure);
      return { code, summary: JSON.parse(stdout.trim().split("\n").at(-1)) };
    };

    await relight("verify");
    await assert.rejects(readdir(cache), { code: "ENOENT" }, "verify has no cache");
    const cold = await relight("snapshots");
    assert.equal(cold.summary.snapshots.length, names.length);
    const file = join(cache, (await readdir(cache))[0] ?? assert.fail("no cache"));
    const stored = await readFile(file);
    const oldest = await readFile(join(location, names[0] as string));
    const dataKey = await unwrapDataKey(oldest.subarray(10, 242), repository.keyRing.keys.catalogue);
    assert.ok(!stored.includes(Buffer.from(dataKey)) && !stored.includes("age-encryption"), "it is encrypted");

    assert.deepEqual(await relight("snapshots"), cold);
    assert.deepEqual(await readFile(file), stored, "it had the keys, so it was not written again");
    await truncate(file, 1000);
    assert.deepEqual(await relight("snapshots"), cold);
    assert.equal((await stat(file)).size, stored.length, "it was replaced");

    await writeFile(join(location, names[0] as string), oldest.with(-1, (oldest.at(-1) as number) ^ 1));
    const damaged = await relight("snapshots");
    assert.deepEqual([damaged.code, damaged.summary.damaged.length], [ExitCode.damaged, 1]);
  });
});
