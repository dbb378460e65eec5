import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { it } from "node:test";
import { isRelightError } from "../../src/errors.ts";
import type { Store } from "../../src/repository/store/store.ts";

/** What every store has to do. `open`: a new, empty one, and what removes it. */
export function itIsAStore(
  open: () => Promise<{ readonly store: Store } & AsyncDisposable>,
  { hasConditionalWrites = true } = {},
): void {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

  it("gives back what was put, of any size, at once", async () => {
    await using opened = await open();
    const { store } = opened;
    for (const size of [0, 1, 100_000, 17 * 1024 * 1024]) {
      const bytes = randomBytes(size);
      await store.put(`packs/${size}`, bytes);
      assert.ok(bytes.equals(await store.get(`packs/${size}`)), `${size} bytes`);
    }
  });

  it("gives a part of an object, also where it ends before", async () => {
    await using opened = await open();
    const { store } = opened;
    const bytes = randomBytes(1000);
    await store.put("packs/1", bytes);
    const part = async (offset: number, length: number): Promise<string> =>
      Buffer.from(await store.get("packs/1", { offset, length })).toString("hex");
    assert.equal(await part(0, 10), bytes.toString("hex", 0, 10));
    assert.equal(await part(500, 300), bytes.toString("hex", 500, 800));
    assert.equal(await part(990, 50), bytes.toString("hex", 990));
    assert.equal(await part(1000, 10), "");
    await assert.rejects(store.get("packs/2", { offset: 0, length: 1 }), (error) =>
      isRelightError(error, "OBJECT_MISSING"),
    );
  });

  it(
    hasConditionalWrites ? "never overwrites, also where two put at the same moment" : "keeps an object that exists",
    async () => {
      await using opened = await open();
      const { store } = opened;
      await store.put("config", Buffer.from("first"));
      await assert.rejects(store.put("config", Buffer.from("second")), (error) =>
        isRelightError(error, "OBJECT_EXISTS"),
      );
      assert.equal(text(await store.get("config")), "first");
      if (!hasConditionalWrites) return;
      const writers = ["a", "b", "c", "d"];
      const ended = await Promise.allSettled(writers.map((one) => store.put("keys/same", Buffer.from(one.repeat(9)))));
      const won = writers.filter((_, index) => ended[index]?.status === "fulfilled");
      assert.equal(won.length, 1);
      assert.equal(text(await store.get("keys/same")), won[0]?.repeat(9));
    },
  );

  it("lists by the beginning of names, in their order, with sizes and times", async () => {
    await using opened = await open();
    const { store } = opened;
    assert.deepEqual(await store.list(""), []);
    const before = await store.now();
    for (const name of ["snapshots/2", "snapshots/1", "packs/1", "snapshots/prune-1"])
      await store.put(name, Buffer.from(name));
    const listed = await store.list("snapshots/");
    assert.deepEqual(
      listed.map(({ name, bytes }) => [name, bytes]),
      [
        ["snapshots/1", 11],
        ["snapshots/2", 11],
        ["snapshots/prune-1", 17],
      ],
    );
    assert.equal((await store.list("")).length, 4);
    assert.deepEqual(
      (await store.list("snapshots/prune-")).map(({ name }) => name),
      ["snapshots/prune-1"],
    );
    const after = await store.now();
    // Some stores know whole seconds only.
    for (const { modified } of listed) {
      assert.ok(modified.getTime() >= before.getTime() - 1_000 && modified.getTime() <= after.getTime() + 1_000);
    }
  });

  it("lists the ends of many names with times, and looks for single names", async (context) => {
    await using opened = await open();
    const { store } = opened;
    if (!store.listEnds || !store.lookUp) return context.skip("this store lists everything");
    const dated = Array.from({ length: 7 }, (_, day) => `snapshots/2026010${day + 1}T000000.000Z-00`);
    for (const name of [...dated, "snapshots/prune-1", "packs/b"]) await store.put(name, Buffer.from(name));
    const ends = (await store.listEnds("snapshots/", 2)).map(({ name }) => name);
    assert.deepEqual(
      [ends.slice(0, 2), ends.slice(-3)],
      [dated.slice(0, 2), [...dated.slice(-2), "snapshots/prune-1"]],
    );
    for (const names of [["packs/a"], ["packs/b"], ["packs/b", "packs/c", "packs/a"]]) {
      const found: unknown = [...(await store.lookUp(names))].map(([name, object]) => [name, object?.bytes]);
      assert.deepEqual(
        found,
        names.map((name) => [name, name === "packs/b" ? 7 : undefined]),
      );
    }
  });

  it("says that an object is missing, and deletes one that is not there", async () => {
    await using opened = await open();
    const { store } = opened;
    await assert.rejects(store.get("packs/none"), (error) => isRelightError(error, "OBJECT_MISSING"));
    await store.delete("packs/none");
    await store.put("packs/one", Buffer.from("1"));
    await store.delete("packs/one");
    assert.deepEqual(await store.list("packs/"), []);
    await assert.rejects(store.get("packs/one"), (error) => isRelightError(error, "OBJECT_MISSING"));
  });
}
