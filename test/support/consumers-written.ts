import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { snapshotStream } from "../../src/jetstream/snapshot.ts";
import { eventually } from "./eventually.ts";
import { readConsumers } from "./read-consumers.ts";
import { inspectArchive } from "./read-messages.ts";

/**
 * Waits until a stream's snapshot has the consumers' present positions. Some servers store them a moment after they
 * have answered, and only then can a backup be compared with the consumers.
 */
export async function consumersWritten(nc: NatsConnection, stream: string): Promise<void> {
  await eventually(async () => {
    const live = await readConsumers(nc, stream);
    const parts: Uint8Array[] = [];
    for await (const chunk of (await snapshotStream(nc, stream)).chunks) parts.push(chunk.slice());
    const { consumers } = inspectArchive(Buffer.concat(parts));
    assert.deepEqual(
      live.map(({ name }) => {
        const state = consumers.find((consumer) => consumer.name === name)?.state;
        return [name, state?.delivered.stream ?? 0, state?.ackFloor.stream ?? 0];
      }),
      live.map(({ name, delivered, ack_floor }) => [name, delivered.stream_seq, ack_floor.stream_seq]),
    );
  });
}
