import assert from "node:assert/strict";
import { it } from "node:test";
import { noServers } from "../../../../test/support/page-client.ts";
import { TestClock } from "../../../../test/support/test-clock.ts";
import type { ClusterSession } from "../../../cluster/apply/cluster-session.ts";
import { ClusterProbes } from "./cluster-probes.ts";

const { signal } = new AbortController();

function setUp() {
  const clock = new TestClock();
  const server = { connections: 0, isDown: false };
  const openCluster = async (cancelled: AbortSignal): Promise<ClusterSession> => {
    server.connections++;
    await Promise.resolve();
    cancelled.throwIfAborted();
    if (server.isDown) throw new Error("connection refused");
    return { system: { info: { server_name: "n1" } }, async [Symbol.asyncDispose]() {} } as unknown as ClusterSession;
  };
  return { clock, server, probes: new ClusterProbes({ ...noServers, openCluster }, clock) };
}

it("probes once for all viewers, whether or not the probe succeeds", async () => {
  const { clock, server, probes } = setUp();
  await Promise.all([probes.picture(signal), probes.picture(signal)]);
  clock.time += 2_000;
  const { ageMs, revision } = await probes.picture(signal);
  assert.deepEqual([server.connections, ageMs], [1, 2_000]);
  clock.time += 2_000;
  assert.equal((await probes.picture(signal)).revision, revision);
  clock.time += 4_000;
  server.isDown = true;
  for (let viewer = 0; viewer < 2; viewer++) await assert.rejects(probes.picture(signal), /refused/);
  assert.equal(server.connections, 3);
  assert.notEqual(probes.revision, revision);
});

it("cancels a probe only when its last viewer has left", async () => {
  const { clock, probes } = setUp();
  const [first, only] = [new AbortController(), new AbortController()];
  const shared = Promise.all([probes.picture(first.signal), probes.picture(signal)]);
  first.abort();
  await shared;
  clock.time += 4_000;
  const cancelled = probes.picture(only.signal);
  only.abort();
  await Promise.all([assert.rejects(cancelled), probes.picture(signal)]);
});
