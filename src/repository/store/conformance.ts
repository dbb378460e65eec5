import { randomBytes } from "node:crypto";
import { type ErrorCode, ignoring, isRelightError, RelightError } from "../../errors.ts";
import { tryDelete } from "./deletions.ts";
import { putBrief, type Store } from "./store.ts";

/** A way in which a store may fall short, and that Relight works with. */
export type StoreTrait = "no conditional writes" | "deletions are refused";

/** One thing that every store has to do. */
export interface StoreTrial {
  readonly name: string;
  /**
   * `store` is empty. `other` is the same place, as another process sees it. Throws STORE_FAILED if the store does
   * something else than it should, and the store's errors.
   */
  run(store: Store, other: Store): Promise<StoreTrait | undefined> | Promise<void>;
}

const wrong = (what: string): RelightError =>
  new RelightError("STORE_FAILED", what, {
    hint: "Do not use this storage backend for backups. Please report this result.",
  });

function expectSame(what: string, found: unknown, wanted: unknown): void {
  const [is, should] = [found, wanted].map((value) => JSON.stringify(value));
  if (is !== should) throw wrong(`${what}: expected ${should} but found ${is}`);
}

function expectBytes(what: string, found: Uint8Array, wanted: Uint8Array): void {
  if (Buffer.from(found).equals(wanted)) return;
  throw wrong(`${what}: content mismatch (read ${found.length} bytes, wrote ${wanted.length})`);
}

async function expectError(what: string, work: Promise<unknown>, code: ErrorCode): Promise<void> {
  if (await work.then(() => true, ignoring(code))) throw wrong(`${what} succeeded, but should have failed`);
}

const namesIn = async (store: Store, prefix: string, after = ""): Promise<readonly string[]> =>
  (await store.list(prefix, after || undefined)).map(({ name }) => name).filter((name) => name > after);

async function writeAndRead(store: Store, size: number): Promise<void> {
  const bytes = randomBytes(size);
  await store.put(`packs/${size}`, bytes);
  expectBytes(`an object of ${size} bytes`, await store.get(`packs/${size}`), bytes);
}

/** Whatever the store says of a deletion must be true. */
async function deleteOrKeep(store: Store, name: string, bytes: Uint8Array): Promise<StoreTrait | undefined> {
  const isGone = await tryDelete(store, name);
  expectSame(
    `the listing after a ${isGone ? "" : "refused "}deletion`,
    await namesIn(store, name),
    isGone ? [] : [name],
  );
  if (isGone) await expectError("a read of a deleted object", store.get(name), "OBJECT_MISSING");
  else expectBytes("an object whose deletion was refused", await store.get(name), bytes);
  return isGone ? undefined : "deletions are refused";
}

export const largeTrial: StoreTrial = {
  name: "reads back a 17 MiB object",
  run: (store) => writeAndRead(store, 17 * 1024 * 1024),
};

/** The conformance suite. The tests run it against every kind of store, and `relight check --thorough` against a user's. */
export const storeTrials: readonly StoreTrial[] = [
  {
    name: "reads an object immediately after writing it",
    async run(store) {
      for (const size of [0, 1, 100_000]) await writeAndRead(store, size);
      await expectError("a read of a missing object", store.get("packs/none"), "OBJECT_MISSING");
    },
  },
  largeTrial,
  {
    name: "supports range reads, including ranges past the end",
    async run(store) {
      const bytes = randomBytes(1000);
      await store.put("packs/1", bytes);
      for (const [offset, length] of [
        [0, 10],
        [500, 300],
        [990, 50],
        [1000, 10],
      ] as const) {
        const part = await store.get("packs/1", { offset, length });
        expectBytes(`the range starting at byte ${offset}`, part, bytes.subarray(offset, offset + length));
      }
      await expectError("a read of a missing object", store.get("packs/2", { offset: 0, length: 1 }), "OBJECT_MISSING");
    },
  },
  {
    name: "does not overwrite existing objects",
    async run(store) {
      await store.put("config", Buffer.from("first"));
      await expectError("overwriting an object", store.put("config", Buffer.from("second")), "OBJECT_EXISTS");
      expectBytes("an object that was written twice", await store.get("config"), Buffer.from("first"));
    },
  },
  {
    name: "accepts only one of several concurrent writes",
    async run(store) {
      const contents = ["a", "b", "c", "d"].map((letter) => Buffer.from(letter.repeat(9)));
      const ended = await Promise.allSettled(contents.map((content) => store.put("keys/same", content)));
      for (const one of ended) {
        if (one.status === "rejected" && !isRelightError(one.reason, "OBJECT_EXISTS")) throw one.reason;
      }
      const won = contents.filter((_, at) => ended[at]?.status === "fulfilled");
      const there = await store.get("keys/same");
      if (!won.some((content) => content.equals(there)))
        throw wrong("the object's content does not match any successful write");
      return won.length > 1 ? "no conditional writes" : undefined;
    },
  },
  {
    name: "lists objects in order, with sizes and timestamps",
    async run(store) {
      expectSame("the listing of an empty location", await namesIn(store, ""), []);
      const before = await store.now();
      const names = ["snapshots/1", "snapshots/2", "snapshots/prune-1"];
      for (const name of [...names.toReversed(), "packs/1"]) await store.put(name, Buffer.from(name));
      const listed = await store.list("snapshots/");
      const sizes = listed.map(({ name, bytes }) => [name, bytes]);
      expectSame(
        "the listing of a folder",
        sizes,
        names.map((name) => [name, name.length]),
      );
      // A store that refuses deletions also keeps the objects from which its clock was read.
      const all = (await namesIn(store, "")).filter((name) => !name.startsWith("clock-"));
      expectSame("the whole listing", all, ["packs/1", ...names]);
      expectSame("the listing of a prefix", await namesIn(store, "snapshots/prune-"), names.slice(2));
      expectSame("the listing after a name", await namesIn(store, "snapshots/", names[0]), names.slice(1));
      const after = await store.now();
      // Some stores know whole seconds only.
      if (listed.some(({ modified }) => +modified < +before - 1_000 || +modified > +after + 1_000)) {
        throw wrong("the timestamps of new objects do not match the storage's clock");
      }
    },
  },
  {
    name: "lists new objects to other clients immediately",
    async run(store, other) {
      const names = ["claims/1", "claims/2", "claims/3"];
      for (const [at, name] of names.entries()) {
        await store.put(name, Buffer.from(name));
        expectSame("another client's listing", await namesIn(other, "claims/"), names.slice(0, at + 1));
      }
    },
  },
  {
    name: "lists the first and last objects, and looks up objects by name",
    async run(store) {
      if (!store.listEnds || !store.lookUp) return;
      const dated = Array.from({ length: 7 }, (_, day) => `snapshots/2026010${day + 1}T000000.000Z-00`);
      for (const name of [...dated, "snapshots/prune-1", "packs/b"]) await store.put(name, Buffer.from(name));
      const ends = (await store.listEnds("snapshots/", 2)).map(({ name }) => name);
      expectSame("the start of a listing", ends.slice(0, 2), dated.slice(0, 2));
      expectSame("the end of a listing", ends.slice(-3), [...dated.slice(-2), "snapshots/prune-1"]);
      for (const names of [["packs/a"], ["packs/b"], ["packs/b", "packs/c", "packs/a"]]) {
        const found = [...(await store.lookUp(names))].map(([name, object]) => [name, object?.bytes]);
        expectSame(
          "a look-up",
          found,
          names.map((name) => [name, name === "packs/b" ? 7 : undefined]),
        );
      }
    },
  },
  {
    name: "deletes an object, or reports that deletion was denied",
    async run(store, other) {
      const bytes = Buffer.from("1");
      await store.put("packs/one", bytes);
      const trait = await deleteOrKeep(store, "packs/one", bytes);
      if (trait) return trait;
      expectSame("another client's listing after a deletion", await namesIn(other, "packs/"), []);
      await store.delete("packs/one");
      await store.put("packs/one", bytes);
      expectSame("the listing of a recreated object", await namesIn(other, "packs/"), ["packs/one"]);
      return undefined;
    },
  },
  {
    name: "deletes a short-lived object, or reports that deletion was denied",
    async run(store) {
      await putBrief(store, "leases/1", Buffer.from("1"));
      return await deleteOrKeep(store, "leases/1", Buffer.from("1"));
    },
  },
];
