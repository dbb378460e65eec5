import assert from "node:assert/strict";
import { workUnderLease } from "../../src/agent/work-under-lease.ts";
import { isRelightError, RelightError } from "../../src/errors.ts";
import { Lease } from "../../src/repository/leases/lease.ts";
import { deletionRefused, type Store, type StoredObject } from "../../src/repository/store/store.ts";
import { TestClock } from "./test-clock.ts";

export interface WorldOptions {
  /** The store has no conditional writes. */
  readonly overwrites?: boolean;
  readonly deletesNothing?: boolean;
  /** One in so many requests hangs for up to a minute, and one in so many failed writes takes effect that much later. */
  readonly hangs?: number;
  /** The longest usual time of a request in each direction. */
  readonly delayMs?: number;
}

/** The store of all agents. Its clock shows whole seconds, as those of some stores do. */
export class AgentWorld {
  readonly options: WorldOptions;
  readonly time = new TestClock();
  readonly objects = new Map<string, StoredObject & { readonly content: Uint8Array }>();
  /** Who has worked when. */
  readonly work: { readonly agent: string; readonly at: number }[] = [];
  /** Every name that was ever written. A versioned bucket goes through all of them in the range of a listing. */
  readonly written = new Set<string>();
  readonly requests = { list: 0, get: 0, put: 0, delete: 0, now: 0 };
  /** How many names the last listing went through. */
  scanned = 0;
  readonly leases = new Map<string, Pick<Lease, "confirm">>();

  constructor(options: WorldOptions = {}) {
    this.options = options;
  }

  list(prefix: string, after = ""): readonly StoredObject[] {
    const names = [...this.written].filter((name) => name.startsWith(prefix) && name > after);
    this.scanned = names.length;
    return names.sort().flatMap((name) => this.objects.get(name) ?? []);
  }

  put(name: string, content: Uint8Array): void {
    if (this.objects.has(name) && !this.options.overwrites) throw new RelightError("OBJECT_EXISTS", name);
    const modified = new Date(Math.floor(this.time.now() / 1_000) * 1_000);
    this.objects.set(name, { name, content, bytes: content.length, modified });
    this.written.add(name);
  }

  /** Who wrote the highest number. */
  get holder(): string {
    const [last] = [...this.objects.keys()].sort().slice(-1);
    return Buffer.from(this.objects.get(last ?? "")?.content ?? []).toString();
  }

  /** Whether `confirm` would let this agent write without asking the store. */
  async trusts(agent: string): Promise<boolean> {
    const confirmed =
      this.leases
        .get(agent)
        ?.confirm()
        .then(
          () => true,
          () => false,
        ) ?? false;
    return await Promise.race([
      confirmed,
      Promise.resolve()
        .then()
        .then(() => false),
    ]);
  }
}

/** A process that sleeps and dies, with clocks of its own. */
export class ModelAgent {
  readonly name: string;
  readonly #world: AgentWorld;
  readonly #roll: (below: number) => number;
  readonly #rate: number;
  readonly #offset: number;
  readonly ending = new AbortController();
  /** It does nothing until then. */
  asleepUntil = 0;

  constructor(name: string, world: AgentWorld, roll: (below: number) => number) {
    this.name = name;
    this.#world = world;
    this.#roll = roll;
    this.#rate = 0.97 + roll(60) / 1_000;
    this.#offset = roll(1_000_000_000);
  }

  async pause(ms: number): Promise<void> {
    const { time } = this.#world;
    await time.sleep(ms);
    while (time.now() < this.asleepUntil) await time.sleep(this.asleepUntil - time.now());
  }

  #hangs(): boolean {
    const { hangs } = this.#world.options;
    return hangs !== undefined && this.#roll(hangs) === 0;
  }

  /** Each request takes a while, before and after it has an effect. */
  async #request<Result>(kind: keyof AgentWorld["requests"], effect: () => Result): Promise<Result> {
    const delay = (): number => this.#roll(this.#hangs() ? 60_000 : (this.#world.options.delayMs ?? 300));
    this.#world.requests[kind]++;
    await this.pause(delay());
    const result = effect();
    await this.pause(delay());
    return result;
  }

  get #store(): Pick<Store, "list" | "get" | "put" | "delete" | "now"> {
    const world = this.#world;
    const { objects, time, options } = world;
    const put = (name: string, content: Uint8Array): void => {
      if (this.#hangs()) {
        const late = time.sleep(this.#roll(60_000)).then(() => world.put(name, content));
        late.catch(() => {});
        throw new RelightError("STORE_FAILED", name);
      }
      world.put(name, content);
      // The answer gets lost now and then.
      if (this.#roll(50) === 0) throw new RelightError("STORE_FAILED", name);
    };
    const get = (name: string): Uint8Array => {
      const found = objects.get(name);
      if (found === undefined) throw new RelightError("OBJECT_MISSING", name);
      return found.content;
    };
    return {
      list: (prefix, after) => this.#request("list", () => world.list(prefix, after)),
      get: (name) => this.#request("get", () => get(name)),
      now: () => this.#request("now", () => new Date(time.now())),
      delete: (name) =>
        this.#request("delete", () => {
          if (options.deletesNothing) throw deletionRefused({ address: "model" }, name, "the object is locked");
          objects.delete(name);
        }),
      put: (name, content) => this.#request("put", () => put(name, content)),
    };
  }

  /** Rejects if it works while another agent may. */
  async live(): Promise<void> {
    const world = this.#world;
    const { time, work, options } = world;
    const now = (): number => time.now() * this.#rate + this.#offset;
    const clock = {
      now,
      monotonic: now,
      sleep: (ms: number) => this.pause(ms / this.#rate),
      after: () => assert.fail(),
      every: () => assert.fail(),
    };
    const lease = new Lease(this.#store, Buffer.from(this.name), clock);
    world.leases.set(this.name, lease);
    const failure = Promise.withResolvers<never>();
    const working = workUnderLease(lease, { signal: this.ending.signal, clock }, async (signal) => {
      while (!signal.aborted) {
        try {
          await lease.confirm();
          const last = work.at(-1)?.agent ?? this.name;
          work.push({ agent: this.name, at: time.now() });
          if (last !== this.name) assert.ok(!(await world.trusts(last)), `${this.name} works, and ${last} may too`);
          // Elsewhere a late write may have replaced the content.
          if (!options.overwrites && !options.hangs) assert.equal(world.holder, this.name, "another one has the lease");
        } catch (error) {
          if (!isRelightError(error)) failure.reject(error);
        }
        await this.pause(1_000);
      }
    });
    await Promise.race([working, failure.promise]);
  }
}
