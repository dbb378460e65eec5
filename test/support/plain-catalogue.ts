import { RelightError } from "../../src/errors.ts";
import type { Change } from "../../src/repository/log/change.ts";
import type { Catalogue, PackObject, SnapshotName } from "../../src/repository/snapshots/catalogue.ts";
import { randomPart, shardOfId } from "../../src/repository/snapshots/shard.ts";
import { type Snapshot, type StreamEntry, snapshotId, timeOf } from "../../src/repository/snapshots/snapshot.ts";
import type { StoredObject } from "../../src/repository/store/store.ts";

export const hourMs = 3_600_000;
/** Where the clock of a new catalogue stands. */
export const start = Date.parse("2026-03-04T12:00:00Z");
export const hoursAgo = (hours: number): string => new Date(start - hours * hourMs).toISOString();

/** The backup of a stream that was taken so many hours before `start`. */
export const entryOf = (stream: string, age: number, fields: Partial<StreamEntry> = {}): StreamEntry => ({
  account: "APP",
  stream,
  record: { pack: "record", offset: 0, length: 1 },
  packs: [],
  messages: 1,
  lastSequence: 1,
  takenAt: hoursAgo(age),
  vanishedAt: null,
  ...fields,
});

/** The content of an object that cannot be read. */
export const damaged = Symbol("damaged");

type Verb = "list" | "read" | "write" | "delete";

/** A repository without data or encryption, whose clock stands still. A test puts any state into it in microseconds. */
export class PlainCatalogue implements Catalogue {
  readonly objects = new Map<string, StoredObject & { readonly content: unknown }>();
  now = start;
  withSetAside: Catalogue = this;
  /** Called before each request. It may throw, or change the objects. */
  onRequest: (verb: Verb, name: string) => void = () => {};

  readonly store: { -readonly [Key in keyof Catalogue["store"]]: Catalogue["store"][Key] } = {
    list: async (prefix) => {
      this.onRequest("list", prefix);
      return this.names(prefix).flatMap((name) => this.objects.get(name) ?? []);
    },
    delete: async (name) => {
      this.onRequest("delete", name);
      this.objects.delete(name);
    },
    now: async () => new Date(this.now),
  };
  readonly deleting = this.store;
  readonly log = { changesIn: async ({ name }: StoredObject) => (await this.readNote(name)) as readonly Change[] };

  put(name: string, content: unknown = {}, { at = this.now, bytes = 1 } = {}): string {
    this.objects.set(name, { name, content, bytes, modified: new Date(at) });
    return name;
  }

  /** Adds a snapshot that was made so many hours before `start`. Without `streams`, it has a new backup of one. */
  addSnapshot(age: number, fields: Partial<Snapshot> = {}): SnapshotName {
    const started = hoursAgo(age);
    const finished = hoursAgo(age);
    const id = snapshotId(new Date(started), randomPart(fields.shard));
    const rest = { tool: "", server: "", unexpected: [], addedBytes: 0, streams: [entryOf("ORDERS", age)] };
    return nameOf(this.put(`snapshots/${id}`, { id, started, finished, ...rest, ...fields } satisfies Snapshot));
  }

  /** Makes the store answer such requests with an error. */
  fail(verb: Verb, prefix: string, code: RelightError["code"]): void {
    const { onRequest } = this;
    this.onRequest = (asked, name) => {
      onRequest(asked, name);
      if (asked === verb && name.startsWith(prefix)) throw new RelightError(code, name);
    };
  }

  names(prefix = ""): readonly string[] {
    return [...this.objects.keys()].filter((name) => name.startsWith(prefix)).sort();
  }

  /** The ages of the snapshots in hours, oldest first. */
  ages(): readonly number[] {
    return this.names("snapshots/2").map((name) => (start - nameOf(name).time.getTime()) / hourMs);
  }

  async packs(): Promise<readonly PackObject[]> {
    return (await this.store.list("packs/")).map((object) => ({ ...object, id: object.name.slice("packs/".length) }));
  }

  async snapshots(): Promise<readonly SnapshotName[]> {
    return (await this.store.list("snapshots/2")).map(({ name }) => nameOf(name));
  }

  async readNote(name: string): Promise<unknown> {
    this.onRequest("read", name);
    const object = this.objects.get(name);
    if (object === undefined) throw new RelightError("OBJECT_MISSING", name);
    if (object.content === damaged) throw new RelightError("REPOSITORY_DAMAGED", name);
    return object.content;
  }

  async writeNote(name: string, content: object): Promise<void> {
    this.onRequest("write", name);
    this.put(name, content);
  }

  readSnapshot = async ({ name }: SnapshotName): Promise<Snapshot> => (await this.readNote(name)) as Snapshot;
  enablePerStreamRetention = (): Promise<void> => Promise.reject(new Error("a plain catalogue has one policy"));
  writeSnapshot = noBackups;
  messageWriter = noBackups;
  recordWriter = noBackups;
}

function noBackups(): never {
  throw new Error("a plain catalogue takes no backups");
}

function nameOf(name: string): SnapshotName {
  const id = name.slice("snapshots/".length);
  return { id, name, time: timeOf(id) as Date, shard: shardOfId(id) };
}
