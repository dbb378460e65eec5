import assert from "node:assert/strict";
import { it } from "node:test";
import {
  FakeServer,
  serverError,
  streamInfo,
  timedOut,
  withState,
} from "../../../../test/support/swap-model/fake-server.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import { compactRaftLog } from "./compact-raft-log.ts";

interface Replica {
  readonly current?: boolean;
  readonly offline?: boolean;
  readonly active?: number;
  /** The last sequence that it has applied. */
  readonly applied?: number;
}

/** A stream of 10 messages on n1 to n3. Like 2.10, it refuses a preferred leader, and takes the next current replica. */
function clusterWith(n3: Replica) {
  const replicas = [{}, {}, n3].map((fields, i) => ({ name: `n${i + 1}`, current: true, active: 1, ...fields }));
  const server = new FakeServer({ version: "2.10.26", isCluster: true });
  const purges: { readonly leader: string; readonly bytes: number }[] = [];
  let term = 0;
  const leader = () => {
    const candidates = replicas.filter(({ current }) => current);
    return candidates[term % candidates.length] as (typeof replicas)[number] & Replica;
  };
  server
    .on("STREAM.INFO.S", () => ({
      ...withState(streamInfo(), { last_seq: leader().applied ?? 10 }),
      cluster: { leader: leader().name, replicas: replicas.filter((replica) => replica !== leader()) },
    }))
    .fail("STREAM.PURGE.S", timedOut(), 1)
    .on("STREAM.PURGE.S", ({ filter }) => {
      assert.ok(String(filter).startsWith("unused.x"));
      purges.push({ leader: leader().name, bytes: String(filter).length });
      return { success: true };
    })
    .fail("STREAM.LEADER.STEPDOWN.S", serverError(ApiErrorCode.noQuorumOrUnavailable), 2)
    .on("STREAM.LEADER.STEPDOWN.S", ({ placement }) => {
      if (placement) throw serverError(ApiErrorCode.invalidJson);
      term++;
      return { success: true };
    });
  const compact = () =>
    compactRaftLog(server.context, server.api, { stream: "S", lastSequence: 10, unusedSubject: "unused" });
  return { compact, purges, leaders: () => [...new Set(purges.map((purge) => purge.leader))] };
}

it("adds more than 8 MiB to the log, and lets every replica confirm that as the leader", async () => {
  const { compact, purges, leaders } = clusterWith({});
  await compact();
  assert.ok(purges.slice(1).reduce((sum, { bytes }) => sum + bytes, 0) > 8 * 1024 * 1024);
  assert.deepEqual(leaders(), ["n1", "n2", "n3"]);
});

it("does not wait for a replica that is offline, or has never received an entry", async () => {
  for (const absent of [{ offline: true }, { active: 0 }]) {
    const { compact, leaders } = clusterWith({ current: false, ...absent });
    await compact();
    assert.deepEqual(leaders(), ["n1", "n2"]);
  }
});

it("fails if a replica has fallen silent, or does not apply its entries", async () => {
  for (const stalled of [{ current: false }, { applied: 9 }])
    await assert.rejects(clusterWith(stalled).compact(), { code: "RESTORE_FAILED", message: /replicas on .*n3/ });
});
