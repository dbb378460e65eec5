import assert from "node:assert/strict";
import { it } from "node:test";
import { FakeServer, serverError, streamInfo } from "../../../test/support/swap-model/fake-server.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { assignIgnoredConsumers } from "./assign-consumers.ts";

/** An old server becomes the meta leader, just as a 2.15 server has restored the stream. */
function assignAfterElection(subject: string, failsIfIgnored: boolean): Promise<Set<string>> {
  const info = streamInfo({ subjects: [subject], num_replicas: 3, metadata: { "_nats.ver": "2.15.4" } });
  const server = new FakeServer({ isCluster: true })
    .put({ ...info, cluster: { name: "east", leader: "n1" } })
    .fail("CONSUMER.NAMES.S", serverError(ApiErrorCode.noQuorumOrUnavailable), 1);
  const prepared = {
    plan: { config: info.config, expected: { consumers: ["worker"] } },
    facts: { consumers: [{ name: "worker", config: { durable_name: "worker" } }] },
  } as unknown as PreparedRestore;
  return assignIgnoredConsumers(server.context, server.api, prepared, info.config, { failsIfIgnored });
}

it("asks for another transfer if an election has dropped the consumers of a closed stream", async () => {
  const context = { stream: "S", areConsumersIgnored: true };
  await assert.rejects(assignAfterElection("_RELIGHT.RESTORED.s", true), { code: "RESTORE_MISMATCH", context });
});

it("recreates the consumers if publishers can reach the stream, or no transfer is left", async () => {
  assert.deepEqual(await assignAfterElection("s", true), new Set(["worker"]));
  assert.deepEqual(await assignAfterElection("_RELIGHT.RESTORED.s", false), new Set(["worker"]));
});
