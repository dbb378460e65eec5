import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AgentWorld } from "../../../test/support/model-agents.ts";
import { deletionRefused } from "../store/store.ts";
import { Lease, renewEveryMs } from "./lease.ts";
import { deleteLeftLeases, leaseName } from "./lease-objects.ts";

/** An agent on a store that overwrites. Its writes can be held up on the way. */
function agentIn(world: AgentWorld, name: string): { readonly lease: Lease; holdUp(): () => void } {
  let gate: Promise<void> | undefined;
  const lease = new Lease(
    {
      list: async (prefix, after) => world.list(prefix, after),
      get: async (object) => world.objects.get(object)?.content ?? assert.fail(object),
      now: async () => new Date(world.time.now()),
      delete: async (object) => void world.objects.delete(object),
      put: async (object, content) => {
        await gate;
        world.put(object, content);
      },
    },
    Buffer.from(name),
    world.time,
  );
  const holdUp = (): (() => void) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    gate = promise;
    return resolve;
  };
  return { lease, holdUp };
}

describe("the lease on a store that overwrites", () => {
  it("RP-74: goes to exactly one of those who ask at the same moment", async () => {
    const world = new AgentWorld({ overwrites: true });
    const answers = Promise.all(["a", "b", "c"].map((name) => agentIn(world, name).lease.ask()));
    await world.time.advance(2_000);
    assert.deepEqual((await answers).sort(), [false, false, true]);
  });

  it("RP-74: is not renewed by a write that arrives after another agent has taken over", async () => {
    const world = new AgentWorld({ overwrites: true });
    const first = agentIn(world, "first");
    assert.ok(await first.lease.ask());
    await world.time.advance(14_000);
    const letThrough = first.holdUp();
    const renewed = first.lease.ask();
    await world.time.advance(6_000);
    assert.ok(await agentIn(world, "second").lease.ask());
    letThrough();
    assert.equal(await renewed, false);
    await assert.rejects(first.lease.confirm(), { code: "LEASE_LOST" });
  });

  it("has one holder again within two renewals after somebody has emptied its folder", async () => {
    for (let renewals = 5; renewals < 9; renewals++) {
      const world = new AgentWorld({ overwrites: true });
      const first = agentIn(world, "first").lease;
      const second = agentIn(world, "second").lease;
      for (let done = 0; done < renewals; done++, await world.time.advance(renewEveryMs)) assert.ok(await first.ask());
      world.objects.clear();
      assert.ok(await second.ask());
      let holders = 2;
      for (let round = 0; round < 2; round++, await world.time.advance(renewEveryMs))
        holders = Number(await first.ask()) + Number(await second.ask());
      assert.equal(holders, 1, `after ${renewals} renewals`);
    }
  });

  it("RP-74: is not freed by a release that arrives after another agent has taken over", async () => {
    const world = new AgentWorld({ overwrites: true });
    const first = agentIn(world, "first");
    assert.ok(await first.lease.ask());
    const letThrough = first.holdUp();
    const released = first.lease.release();
    await world.time.advance(20_000);
    assert.ok(await agentIn(world, "second").lease.ask());
    letThrough();
    await released;
    assert.equal(await agentIn(world, "third").lease.ask(), false);
  });
});

it("a prune deletes the leases whose locks have ended, and does not try all the others", async () => {
  const world = new AgentWorld();
  for (let number = 1; number <= 2_000; number++, world.time.time += 8_000)
    world.put(leaseName(number), Uint8Array.of(1));
  const left = async (lockedFrom: number): Promise<readonly number[]> => {
    let tried = 0;
    await deleteLeftLeases({
      list: async (prefix) => world.list(prefix),
      delete: async (name) => {
        tried++;
        if (name >= leaseName(lockedFrom)) throw deletionRefused({ address: "model" }, name, "the object is locked");
        world.objects.delete(name);
      },
    });
    return [world.objects.size, tried];
  };
  assert.deepEqual(await left(301), [1_700, 312]);
  // The last hour stays.
  assert.deepEqual(await left(9_999), [451, 1_249]);
});
