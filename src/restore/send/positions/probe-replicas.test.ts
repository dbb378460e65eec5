import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { RelightError } from "../../../errors.ts";
import { apiError } from "../../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { probeReplica } from "./probe-replicas.ts";

const timeout = new RelightError("TIMEOUT", "no response");
const denied = new RelightError("PERMISSION_DENIED", "denied");
const notFound = apiError("DELETE", { code: 404, err_code: ApiErrorCode.consumerNotFound, description: "not found" });

/** `deleteErrors` are the answers to the first deletions. Returns how many deletions were requested. */
async function countDeletions(createError: Error | undefined, deleteErrors: readonly Error[]): Promise<number> {
  let deletions = 0;
  const request = async (subject: string): Promise<object> => {
    const error = subject.startsWith("CONSUMER.CREATE.") ? createError : deleteErrors[deletions++];
    if (error) throw error;
    return { cluster: { leader: "n1" }, delivered: { stream_seq: 10 } };
  };
  const api = { request } as unknown as JetStreamApi;
  const probe = await probeReplica({ clock: new SleeplessClock() }, api, { name: "S" } as StreamConfig);
  assert.deepEqual(probe, createError ? undefined : { server: "n1", lastSequence: 10 });
  return deletions;
}

describe("the consumer that probes a replica", () => {
  it("is deleted once the meta leader knows it", async () => {
    assert.equal(await countDeletions(undefined, []), 1);
    assert.equal(await countDeletions(undefined, [notFound, notFound]), 3);
  });

  it("is deleted after requests without an answer", async () => {
    assert.equal(await countDeletions(timeout, [notFound, timeout]), 3);
  });

  it("is not waited for after a refusal", async () => {
    assert.equal(await countDeletions(denied, []), 0);
    assert.equal(await countDeletions(undefined, [denied]), 1);
  });
});
