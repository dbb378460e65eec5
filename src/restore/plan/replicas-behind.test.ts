import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterInfo, ReplicaInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { replicaLag, replicasBehind } from "./replicas-behind.ts";

const replica = (name: string, seen: Partial<ReplicaInfo> = {}): ReplicaInfo => ({
  name,
  current: true,
  active: 300_000_000,
  lag: 0,
  ...seen,
});
const led = (...replicas: readonly ReplicaInfo[]): { readonly cluster: ClusterInfo } => ({
  cluster: { leader: "n1", replicas },
});

describe("replicas that are behind after a restore", () => {
  it("are not reported if all replicas are current, or almost", () => {
    assert.deepEqual(replicaLag(led(replica("n2"), replica("n3")), []), { text: undefined, worthWaiting: false });
    const underWay = replica("n3", { current: false, lag: 3, active: 200_000_000 });
    assert.equal(replicaLag(led(replica("n2"), underWay), []).text, undefined);
  });

  it("are named, and so is the server that must not be lost meanwhile", () => {
    const copying = replica("n3", { current: false, lag: 8_000 });
    const { text, worthWaiting } = replicaLag(led(replica("n2"), copying), []);
    assert.match(text ?? "", /replicas on n3 are still catching up or unreachable$/);
    assert.equal(worthWaiting, true);
  });

  it("are reported for consumers too", () => {
    const late = led(replica("n2"), replica("n3", { current: false, active: 0 }));
    const whole = led(replica("n2"), replica("n3"));
    const one = replicaLag(whole, [{ name: "C", ...late }]);
    assert.match(one.text ?? "", /^the replicas of consumer "C" are still catching up/);
    const three = replicaLag(
      whole,
      ["A", "B", "C"].map((name) => ({ name, ...late })),
    );
    assert.match(three.text ?? "", /^the replicas of consumers "A", "B" and "C" are still/);
  });

  it("are not waited for if all of them are offline", () => {
    const dead = replica("n3", { current: false, offline: true, lag: 8_000 });
    assert.equal(replicaLag(led(replica("n2"), dead), []).worthWaiting, false);
  });

  it("are waited for only within the time limit of the whole run", async () => {
    const behind = led(replica("n2", { current: false, lag: 8_000 }));
    const api = { connection: {}, streamInfo: async () => behind, consumers: async () => ({ consumers: [] }) };
    const wait = { leftMs: 300 };
    let waits = 0;
    const text = await replicasBehind(api as unknown as JetStreamApi, "S", wait, { onWait: () => waits++ });
    assert.match(text ?? "", /n2 are still catching up/);
    assert.ok(wait.leftMs <= 0);
    await replicasBehind(api as unknown as JetStreamApi, "T", wait, { onWait: () => waits++ });
    assert.equal(waits, 1, "the second stream of the run is looked at once");
  });
});
