import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AgentWorld, ModelAgent, type WorldOptions } from "../../test/support/model-agents.ts";
import { isLong } from "../../test/support/tested-versions.ts";

/** For each kind of store. */
const lives = isLong ? 2_500 : 50;
const lifeMs = 8 * 60_000;

function dice(seed: number): (below: number) => number {
  let state = seed + 1;
  return (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return Math.floor((state / 0x1_0000_0000) * below);
  };
}

const stores: readonly (readonly [string, WorldOptions])[] = [
  ["refuses to overwrite", {}],
  ["overwrites", { overwrites: true }],
];

describe("the lease of agents", () => {
  for (const [kind, options] of stores)
    it(`RP-70: one works at a time, and another one within 30 s of its death, in ${lives} lives on a store that ${kind}`, async () => {
      let taken = 0;
      for (let seed = 0; seed < lives; seed++) {
        const roll = dice(seed);
        const world = new AgentWorld(options);
        const agents = ["a", "b", "c"].slice(0, 2 + roll(2)).map((name) => new ModelAgent(name, world, roll));
        const failures: unknown[] = [];
        for (const agent of agents) agent.live().catch((error: unknown) => failures.push(error));
        // The last one stays awake.
        const mortal = agents.slice(0, -1);
        const deaths: number[] = [];
        while (world.time.now() < lifeMs) {
          await world.time.advance(roll(60_000));
          const one = mortal[roll(mortal.length)] as ModelAgent;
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

  const rough: readonly (readonly [string, WorldOptions])[] = [
    ["on a store that overwrites", { overwrites: true }],
    ["on a store that overwrites and deletes nothing", { overwrites: true, deletesNothing: true }],
  ];
  for (const [kind, options] of rough) {
    it(`RP-74: never has two holders while agents come and go, requests hang and writes arrive late, ${kind}`, async () => {
      let taken = 0;
      for (let seed = 0; seed < lives / 5; seed++) {
        const roll = dice(seed);
        const world = new AgentWorld({ ...options, hangs: 5 + roll(40), delayMs: 1 + roll(1_500) });
        const failures: unknown[] = [];
        let born = 0;
        const start = (): ModelAgent => {
          const agent = new ModelAgent(`agent ${born++}`, world, roll);
          agent.live().catch((error: unknown) => failures.push(error));
          return agent;
        };
        const agents = [0, 1, 2, 3].map(start);
        while (world.time.now() < lifeMs) {
          await world.time.advance(roll(20_000));
          const place = roll(agents.length);
          agents[place]?.ending.abort();
          agents[place] = start();
        }
        assert.deepEqual(failures, [], `seed ${seed}`);
        taken += world.work.filter(({ agent }, index) => agent !== world.work[index - 1]?.agent).length;
      }
      assert.ok(taken > lives / 4, `taken over ${taken} times`);
    });
  }

  it("RP-75: costs the same after an hour as after ten minutes, and an agent that waits writes nothing", async () => {
    const world = new AgentWorld({ delayMs: 20 });
    // These dice lose no answer.
    for (const name of ["a", "b"]) void new ModelAgent(name, world, (below) => below - 1).live();
    await world.time.advance(10 * 60_000);
    const early = { ...world.requests, scanned: world.scanned };
    await world.time.advance(50 * 60_000);
    assert.ok(world.written.size > 400 && Math.max(early.scanned, world.scanned) <= 11, `${world.scanned} names`);
    assert.deepEqual([world.requests.now, world.requests.get], [early.now, early.get]);
    assert.ok(world.requests.put - early.put < (50 * 60) / 7.5);
  });

  it("is given up at the end, so that the next agent has it at once", async () => {
    const world = new AgentWorld();
    const [first, second] = ["a", "b"].map((name) => new ModelAgent(name, world, dice(1))) as [ModelAgent, ModelAgent];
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
