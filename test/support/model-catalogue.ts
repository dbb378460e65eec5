import { RelightError } from "../../src/errors.ts";
import type { Catalogue, PackObject, PieceWriter, SnapshotName } from "../../src/repository/snapshots/catalogue.ts";
import type { Snapshot } from "../../src/repository/snapshots/snapshot.ts";
import type { StoredObject } from "../../src/repository/store/store.ts";

/** The shared state of all actors in a simulated interleaving: objects, a clock, and whose turn it is. */
export class ModelWorld {
  readonly objects = new Map<string, { readonly content: unknown; readonly modified: Date }>();
  readonly #roll: (below: number) => number;
  readonly #waiting: (() => void)[] = [];
  /** The store has no conditional writes. These are the names that it has overwritten. */
  readonly overwritten: string[] = [];
  time = Date.parse("2026-01-01T00:00:00Z");

  constructor(roll: (below: number) => number) {
    this.#roll = roll;
  }

  /** Resolves at this actor's next turn. Called before and after every request to the store. */
  turn(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Runs the actors one at a time in random order until all have ended. `most`: the limit of steps. */
  async play(actors: readonly Promise<void>[], most = 5_000): Promise<void> {
    let left = actors.length;
    for (const actor of actors) void actor.finally(() => left--).catch(() => {});
    for (let step = 0; left > 0; step++) {
      if (step > most) throw new Error(`still not done after ${most} steps`);
      // Wait until every actor has done all that it can without the store.
      await new Promise((resolve) => setImmediate(resolve));
      const next = this.#waiting.splice(this.#roll(this.#waiting.length), 1)[0];
      // Usually a moment passes, but sometimes days.
      this.time += this.#roll(12) === 0 ? this.#roll(72) * 3_600_000 : this.#roll(60_000);
      next?.();
    }
    await Promise.all(actors);
  }
}

/** A repository without data, to test several users at the same time. */
export class ModelCatalogue implements Catalogue {
  readonly #world: ModelWorld;
  #packs = 0;
  readonly #actor: string;

  constructor(world: ModelWorld, actor: string) {
    this.#world = world;
    this.#actor = actor;
  }

  readonly store = {
    list: async (prefix: string): Promise<readonly StoredObject[]> => {
      await this.#world.turn();
      const found = [...this.#world.objects].filter(([name]) => name.startsWith(prefix));
      const listed = found.map(([name, { modified }]) => ({ name, bytes: 1, modified }));
      await this.#world.turn();
      return listed.sort((a, b) => (a.name < b.name ? -1 : 1));
    },
    // It looks for as little as it may, so that snapshots must vouch for the other packs.
    lookUp: async ([name = ""]: readonly string[]): Promise<ReadonlyMap<string, StoredObject | undefined>> =>
      new Map([[name, (await this.store.list(name)).find((object) => object.name === name)]]),
    delete: async (name: string): Promise<void> => {
      await this.#world.turn();
      this.#world.objects.delete(name);
      await this.#world.turn();
    },
    now: async (): Promise<Date> => {
      await this.#world.turn();
      const now = new Date(this.#world.time);
      await this.#world.turn();
      return now;
    },
  };

  readonly deleting = this.store;
  readonly withSetAside: Catalogue = this;

  async packs(): Promise<readonly PackObject[]> {
    return (await this.store.list("packs/")).map((object) => ({ ...object, id: object.name.slice("packs/".length) }));
  }

  async snapshots(): Promise<readonly SnapshotName[]> {
    return (await this.store.list("snapshots/2")).map(({ name }) => {
      const id = name.slice("snapshots/".length);
      const [, year, month, day, rest] = /^(\d{4})(\d\d)(\d\d)T(.*)Z/.exec(id) ?? [];
      const time = `${rest?.slice(0, 2)}:${rest?.slice(2, 4)}:${rest?.slice(4)}`;
      return { id, name, time: new Date(`${year}-${month}-${day}T${time}Z`) };
    });
  }

  readSnapshot = async ({ name }: SnapshotName): Promise<Snapshot> => (await this.readNote(name)) as Snapshot;

  async writeSnapshot(snapshot: Snapshot): Promise<string> {
    await this.#put(`snapshots/${snapshot.id}`, snapshot);
    return `snapshots/${snapshot.id}`;
  }

  async readNote(name: string): Promise<unknown> {
    await this.#world.turn();
    const object = this.#world.objects.get(name);
    await this.#world.turn();
    if (!object) throw new RelightError("OBJECT_MISSING", name);
    return object.content;
  }

  writeNote = (name: string, content: object): Promise<void> => this.#put(name, content);
  enablePerStreamRetention = (): Promise<void> => Promise.reject(new Error("the model has one policy"));
  messageWriter = (): PieceWriter => this.#writer();
  recordWriter = (): PieceWriter => this.#writer();

  #writer(): PieceWriter {
    const written: Promise<void>[] = [];
    return {
      storedBytes: 0,
      add: async () => {
        const pack = `${this.#actor}-${this.#packs++}`;
        written.push(this.#put(`packs/${pack}`, null));
        return { pack, offset: 0, length: 1 };
      },
      finish: async () => void (await Promise.all(written)),
    };
  }

  async #put(name: string, content: unknown): Promise<void> {
    await this.#world.turn();
    if (this.#world.objects.has(name)) this.#world.overwritten.push(name);
    this.#world.objects.set(name, { content, modified: new Date(this.#world.time) });
    await this.#world.turn();
  }
}
