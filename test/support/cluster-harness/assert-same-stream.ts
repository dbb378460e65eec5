import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { compareStreams, type Tolerances } from "../compare-streams.ts";
import { describeDifferences } from "../difference.ts";
import { eventually } from "../eventually.ts";
import { readStream, type StreamContents } from "../read-stream.ts";

/**
 * Reads a stream for a later comparison. During an election a replica answers for a consumer, and counts no waiting
 * messages. This waits for a leader's count, so it is only for consumers without a filter.
 */
export function readSettledStream(nc: NatsConnection, name: string): Promise<StreamContents> {
  return eventually(async () => {
    const stream = await readStream(nc, name);
    const { messages, consumers } = stream;
    const last = messages.length > 0 ? messages.sequenceAt(messages.length - 1) : 0;
    for (const one of consumers) {
      assert.ok(one.num_pending > 0 || one.delivered.stream_seq >= last, `${one.name} counts no waiting messages`);
    }
    return stream;
  }, 500);
}

/**
 * Asserts that a stream is unchanged, with every message and every consumer. Retries, because a new leader may report
 * an old consumer position for a moment.
 */
export async function assertSameStream(
  nc: NatsConnection,
  before: StreamContents,
  tolerate: Tolerances = {},
): Promise<void> {
  await eventually(async () => {
    const differences = compareStreams(before, await readStream(nc, before.name), tolerate);
    assert.equal(describeDifferences(differences), "", `${before.name} is not what it was`);
  }, 500);
}
