import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { MemoryStore, OverwritingStore } from "../../../test/support/memory-store.ts";
import { refusingStore } from "../../../test/support/refusing-store.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { Repository } from "../repository.ts";
import { DiskStore } from "./disk/disk-store.ts";
import type { Store } from "./store.ts";

const namesIn = async (store: Store): Promise<readonly string[]> => (await store.list("")).map(({ name }) => name);

describe("making a repository", () => {
  it("RP-76: succeeds for one of several processes, and the others leave no key, on a store that overwrites", async () => {
    const race = async (seed: number): Promise<void> => {
      const objects = new OverwritingStore();
      const store = seed % 2 === 0 ? objects : refusingStore(objects);
      const slowed = (turns: number): Store =>
        watchedStore(store, async (_request, work) => {
          for (let waited = 0; waited < turns; waited++) await turn();
          return await work();
        });
      const ends = await Promise.allSettled(
        [0, seed % 3, seed].map((turns) => Repository.init(slowed(turns), undefined)),
      );
      const made = ends.flatMap((end) => (end.status === "fulfilled" ? [end.value] : []));
      const codes = ends.flatMap((end) => (end.status === "rejected" ? [end.reason.code] : []));
      assert.deepEqual(codes, ["REPOSITORY_EXISTS", "REPOSITORY_EXISTS"], `seed ${seed}`);
      assert.equal((await Repository.readConfig(store)).id, made[0]?.config.id);
      const left = (await namesIn(store)).filter((name) => store === objects || !name.startsWith("init-"));
      assert.deepEqual(left, ["config", `keys/${made[0]?.keyRing.id}`], `seed ${seed}`);
    };
    for (let seed = 0; seed < 6; seed++) await race(seed);
  });

  it("tells whether the store overwrites", async () => {
    const told: string[] = [];
    await Repository.init(new MemoryStore(), undefined, () => told.push("conditional"));
    await Repository.init(new OverwritingStore(), undefined, () => told.push("overwriting"));
    assert.deepEqual(told, ["overwriting"]);
  });

  it("says what to delete after a kill between the keys and the configuration, and only then", async () => {
    const store = new MemoryStore();
    await store.put("keys/41d336f5573e", new Uint8Array(1));
    await assert.rejects(Repository.refuseUsed(store), { hint: /Choose an empty location/ });
    await store.put("init-b561166546b30684", new Uint8Array(1));
    await assert.rejects(Repository.refuseUsed(store), { hint: /delete \S+init-b561166546b30684 and \S+keys\// });
    await store.put("packs/0", new Uint8Array(1));
    await assert.rejects(Repository.refuseUsed(store), { hint: /Choose an empty location/ });
  });

  it("RP-77: accepts what consoles and volumes put there by themselves, and nothing else", async () => {
    const store = new MemoryStore();
    for (const name of ["", "packs/", "keys_$folder$", ".bzEmpty"]) await store.put(name, new Uint8Array());
    await Repository.refuseUsed(store);
    await store.put("packs/holiday.jpg", new Uint8Array(1));
    await assert.rejects(Repository.refuseUsed(store), { code: "REPOSITORY_EXISTS" });
    await inTemporaryDirectory(async (directory) => {
      for (const folder of ["lost+found", ".snapshot", "System Volume Information", "$RECYCLE.BIN"]) {
        mkdirSync(join(directory, folder));
        writeFileSync(join(directory, folder, "config"), "of the volume");
      }
      writeFileSync(join(directory, ".DS_Store"), "of the desktop");
      const disk = new DiskStore(directory);
      const { keyRing } = await Repository.init(disk, undefined);
      // Those folders are not even entered, because only root may do that.
      assert.deepEqual(await namesIn(disk), [".DS_Store", "config", `keys/${keyRing.id}`]);
    });
  });
});
