import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TestClock } from "../../test/support/test-clock.ts";
import { isLong } from "../../test/support/tested-versions.ts";
import { isRelightError, RelightError } from "../errors.ts";
import { Lease } from "../repository/lease.ts";
import type { Store, StoredObject } from "../repository/store/store.ts";
import { workUnderLease } from "./work-under-lease.ts";

const lives = isLong ? 5_000 : 100;
const lifeMs = 8 * 60_000;

function dice(seed: number): (below: number) => number {
  let state = seed + 1;
  return (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return Math.floor((state / 0x1_0000_0000) * below);
  };
}

/** The store of all agents. Its clock shows whole seconds, as those of some stores do. */
class World {
  readonly time = new TestClock();
  readonly objects = new Map<string, StoredObject & { readonly content: Uint8Array }>();
  /** Who has worked when. */
  readonly work: { readonly agent: string; readonly at: number }[] = [];

  get second(): Date {
    return new Date(Math.floor(this.time.now() / 1_000) * 1_000);
  }

  /** Who wrote the highest number, and when. */
  get holder(): string {
    const [last] = [...this.objects.keys()].sort().slice(-1);
    return Buffer.from(this.objects.get(last ?? "")?.content ?? []).toString();
  }
}

/** A process that sleeps and dies, with clocks of its own. */
class Agent {
  readonly name: string;
  readonly #world: World;
  readonly #roll: (below: number) => number;
  readonly #rate: number;
  readonly #offset: number;
  readonly ending = new AbortController();
  /** It does nothing until then. */
  asleepUntil = 0;

  constructor(name: string, world: World, roll: (below: number) => number) {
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

  /** Each request takes a while, before and after it has an effect. */
  async #request<Result>(effect: () => Result): Promise<Result> {
    await this.pause(this.#roll(300));
    const result = effect();
    await this.pause(this.#roll(300));
    return result;
  }

  async live(): Promise<void> {
    const { objects, time, work } = this.#world;
    const store: Pick<Store, "list" | "get" | "put" | "delete" | "now"> = {
      list: () => this.#request(() => [...objects.values()].sort((a, b) => (a.name < b.name ? -1 : 1))),
      get: (name) => this.#request(() => objects.get(name)?.content ?? assert.fail(`${name} is gone`)),
      now: () => this.#request(() => new Date(time.now())),
      delete: (name) => this.#request(() => void objects.delete(name)),
      put: (name, content) =>
        this.#request(() => {
          if (objects.has(name)) throw new RelightError("OBJECT_EXISTS", name);
          objects.set(name, { name, content, bytes: content.length, modified: this.#world.second });
          // The answer gets lost now and then.
          if (this.#roll(50) === 0) throw new RelightError("STORE_FAILED", name);
        }),
    };
    const now = (): number => time.now() * this.#rate + this.#offset;
    const clock = {
      now,
      monotonic: now,
      sleep: (ms: number) => this.pause(ms / this.#rate),
      every: () => assert.fail(),
    };
    const lease = new Lease(store, Buffer.from(this.name), clock);
    await workUnderLease(lease, { signal: this.ending.signal, clock }, async (signal) => {
      while (!signal.aborted) {
        try {
          await lease.confirm();
          work.push({ agent: this.name, at: time.now() });
          assert.equal(this.#world.holder, this.name, "it works, and another one has the lease");
        } catch (error) {
          if (!isRelightError(error)) throw error;
        }
        await this.pause(1_000);
      }
    });
  }
}

describe("the lease of agents", () => {
  it(`RP-70: one works at a time, and another one within 30 s of its death, in ${lives} lives of two or three agents`, async () => {
    let taken = 0;
    for (let seed = 0; seed < lives; seed++) {
      const roll = dice(seed);
      const world = new World();
      const agents = ["a", "b", "c"].slice(0, 2 + roll(2)).map((name) => new Agent(name, world, roll));
      const failures: unknown[] = [];
      for (const agent of agents) agent.live().catch((error: unknown) => failures.push(error));
      // The last one stays awake.
      const mortal = agents.slice(0, -1);
      const deaths: number[] = [];
      while (world.time.now() < lifeMs) {
        await world.time.advance(roll(60_000));
        const one = mortal[roll(mortal.length)] as Agent;
        const sleepMs = roll(8) === 0 ? lifeMs : roll(90_000);
        if (one.asleepUntil >= world.time.now()) continue;
        one.asleepUntil = world.time.now() + sleepMs;
        deaths.push(world.time.now());
      }
      assert.deepEqual(failures, [], `seed ${seed}`);
      for (const [index, { agent, at }] of world.work.entries()) {
        const next = world.work[index + 1] ?? { agent, at: world.time.now() };
        // Whoever took over may have died before it worked.
        const last = Math.max(at, ...deaths.filter((death) => death < next.at));
        assert.ok(next.at - last <= 30_000, `seed ${seed}: nobody worked from ${last} to ${next.at}`);
        if (next.agent !== agent) taken++;
      }
      assert.ok(world.objects.size < 12, `seed ${seed}: ${world.objects.size} objects are left`);
    }
    assert.ok(taken > lives / 2, `taken over ${taken} times`);
  });

  it("is given up at the end, so that the next agent has it at once", async () => {
    const world = new World();
    const [first, second] = ["a", "b"].map((name) => new Agent(name, world, dice(1))) as [Agent, Agent];
    const ended = first.live();
    await world.time.advance(60_000);
    void second.live();
    await world.time.advance(40_000);
    first.ending.abort();
    await world.time.advance(30_000);
    await ended;
    assert.deepEqual(new Set(world.work.filter(({ at }) => at > 120_000).map(({ agent }) => agent)), new Set(["b"]));
  });
});
