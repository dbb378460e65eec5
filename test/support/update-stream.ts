import assert from "node:assert/strict";
import { type UpdateResult, updateStreams } from "../../src/account/update-streams.ts";
import type { ConsumerConfig, StreamConfig } from "../../src/jetstream/api-types.ts";
import type { Session } from "../../src/jetstream/session.ts";

/** Updates one live stream to a configuration and durable consumers. `agree`: the answer if something would be lost. */
export async function updateStream(
  session: Session,
  config: Readonly<Record<string, unknown>>,
  consumers: readonly ConsumerConfig[] = [],
  { agree = false, dryRun = false } = {},
): Promise<UpdateResult> {
  const named = consumers.map((consumer) => ({ name: String(consumer.durable_name), config: consumer }));
  const source = { config: config as unknown as StreamConfig, consumers: () => named };
  const [result] = await updateStreams(session, [source], { dryRun, agree: () => agree });
  assert.ok(result);
  return result;
}
