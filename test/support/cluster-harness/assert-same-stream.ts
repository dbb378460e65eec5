import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { compareStreams, type Tolerances } from "../compare-streams.ts";
import { describeDifferences } from "../difference.ts";
import { eventually } from "../eventually.ts";
import { readStream, type StreamContents } from "../read-stream.ts";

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
