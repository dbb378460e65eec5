import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { ObjectVersions } from "./object-versions.ts";

interface Description {
  readonly name: string;
  readonly nuid: string;
  readonly chunks: number;
  readonly deleted?: boolean;
}

interface Stored {
  readonly sequence: number;
  readonly subject: string;
  readonly description?: Description | undefined;
}

interface Write {
  readonly kind: "put" | "delete" | "rename" | "update";
  readonly name: string;
  readonly to: string;
  /** nats.go replaces the description, and nats.js adds one. */
  readonly rollsUp: boolean;
}

const chunksOf = (nuid: string): string => `$O.f.C.${nuid}`;

/** The objects that a client sees in these messages. */
function objectsIn(messages: readonly Stored[]): readonly Description[] {
  const last = new Map(messages.flatMap(({ description }) => (description ? [[description.name, description]] : [])));
  return [...last.values()].filter(({ deleted }) => !deleted);
}

/** An object store, as the official clients write it. */
class Store {
  readonly written: Stored[] = [];
  messages: Stored[] = [];

  write({ kind, name, to, rollsUp }: Write): void {
    const old = this.#find(name);
    if (kind === "put") {
      const nuid = `n${this.written.length}`;
      for (let chunk = 0; chunk < 2; chunk++) this.#publish(chunksOf(nuid));
      this.#describe({ name, nuid, chunks: 2 }, true);
    }
    if (!old) return;
    if (kind === "delete") this.#describe({ ...old, chunks: 0, deleted: true }, true);
    if (kind === "put" || kind === "delete") this.#purge(chunksOf(old.nuid));
    if (kind === "update") this.#describe(old, rollsUp);
    if (kind !== "rename" || this.#find(to)) return;
    this.#describe({ ...old, name: to }, rollsUp);
    this.#purge(`$O.f.M.${name}`);
  }

  /** Answers a request for the counts of a subject. */
  readonly request = async <T>(_subject: string, query?: unknown): Promise<T> => {
    const { subjects_filter: filter } = query as { readonly subjects_filter: string };
    return { state: { subjects: { [filter]: this.messages.filter(({ subject }) => subject === filter).length } } } as T;
  };

  #find(name: string): Description | undefined {
    return objectsIn(this.messages).find((object) => object.name === name);
  }

  #describe(description: Description, rollsUp: boolean): void {
    if (rollsUp) this.#purge(`$O.f.M.${description.name}`);
    this.#publish(`$O.f.M.${description.name}`, description);
  }

  #publish(subject: string, description?: Description): void {
    const message = { sequence: this.written.length + 1, subject, description };
    this.written.push(message);
    this.messages.push(message);
  }

  #purge(filter: string): void {
    this.messages = this.messages.filter(({ subject }) => subject !== filter);
  }
}

const name = fc.constantFrom("a", "b", "c", "d");
const kind = fc.constantFrom("put", "put", "delete", "rename", "rename", "update");
const write: fc.Arbitrary<Write> = fc.record({ kind, name, to: name, rollsUp: fc.boolean() });
const writes = fc.array(write, { maxLength: 10, size: "max" });
/** A number is a count of messages that the backup reads between two writes. */
const steps = fc.array(fc.oneof(write, write, fc.nat(5)), { maxLength: 30, size: "max" });
const kernels = Kernels.create();

/** Backs up a store while it is written to. An earlier backup has read what the store held after `earlier`. */
async function backUp(earlier: readonly Write[], before: readonly Write[], during: readonly (Write | number)[]) {
  const store = new Store();
  for (const one of earlier) store.write(one);
  const known = store.written.length;
  for (const one of before) store.write(one);
  const atStart = [...store.messages];
  const through = store.written.length;
  const versions = new ObjectVersions();
  kernels.reset();
  const batcher = new EntryBatcher(kernels, (batch) => versions.messages(batch));
  const taken: Stored[] = [];
  const read = (count: number): void => {
    const last = taken.at(-1)?.sequence ?? known;
    for (const message of store.messages.filter(({ sequence }) => sequence > last).slice(0, count)) {
      const payload = Buffer.from(JSON.stringify(message.description ?? 0));
      batcher.take(message.sequence, 0n, Buffer.from(message.subject), new Uint8Array(0), payload);
      taken.push(message);
    }
  };
  for (const step of [...during, Number.POSITIVE_INFINITY]) {
    if (typeof step === "number") read(step);
    else store.write(step);
  }
  batcher.flush();
  const unfinished = await versions.unfinished(store, "OBJ_f", through);
  const arrived = atStart.filter((message) => message.sequence <= known || taken.includes(message));
  const live = versions.withWholeObjects(
    SequenceRanges.from(arrived.map(({ sequence }) => [sequence, sequence])),
    through,
  );
  return {
    unfinished,
    atEnd: store.messages,
    stored: store.written.filter(({ sequence }) => live.has(sequence)),
  };
}

/** Each object is whole, and those that the store had in the end are there under their names. */
function assertNothingLost({ unfinished, atEnd, stored }: Awaited<ReturnType<typeof backUp>>): void {
  const objects = objectsIn(stored);
  for (const { nuid } of objects) assert.equal(stored.filter(({ subject }) => subject === chunksOf(nuid)).length, 2);
  for (const object of objectsIn(atEnd))
    assert.deepEqual(
      objects.find(({ name }) => name === object.name),
      object,
    );
  assert.deepEqual(unfinished, []);
}

describe("the objects of a store that is written to during its backup", () => {
  const settings = { seed: 59, numRuns: process.env.RELIGHT_LONG ? 30_000 : 3_000 };

  it("RP-43: are whole, have one name each, and none is lost", async () => {
    const property = fc.property(writes, steps, async (before, during) => {
      const backup = await backUp([], before, during);
      assertNothingLost(backup);
      const nuids = objectsIn(backup.stored).map(({ nuid }) => nuid);
      assert.equal(new Set(nuids).size, nuids.length);
    });
    await fc.assert(property, settings);
  });

  it("RP-43: are whole, and none is lost, if an earlier backup has some of them", async () => {
    const property = fc.property(writes, writes, steps, async (earlier, before, during) =>
      assertNothingLost(await backUp(earlier, before, during)),
    );
    await fc.assert(property, settings);
  });
});
