import { ignoring } from "../../errors.ts";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { isLongLivedConsumer } from "../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { type Context, uncancelled } from "../../system/context.ts";
import { canBeReset, floorOf } from "../plan/consumer-positions.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { consumersSentOnDisk } from "../plan/sent-format.ts";
import { awaitConsumers } from "./await-consumers.ts";
import { resetConsumerTo } from "./publish/recreate-consumers.ts";

// Requests that complete the consumers of a restored archive. Failures are ignored, because the read-back reports them.

/** Resets the chosen consumers to their ack floors, where the server supports it. Returns whether it sent any request. */
export async function resetToFloors(
  api: JetStreamApi,
  { plan, facts, target }: PreparedRestore,
  isChosen: (consumer: ConsumerFacts) => boolean,
): Promise<boolean> {
  const chosen = facts.consumers.filter(isChosen).filter((consumer) => {
    const { name, config } = consumer;
    const isKept = isLongLivedConsumer(config) && plan.expected.consumers.includes(name);
    return isKept && floorOf(consumer) > 0 && canBeReset(config, target.version);
  });
  for (const consumer of chosen) await resetConsumerTo({}, api, plan.stream, consumer, facts).catch(ignoring());
  return chosen.length > 0;
}

/** Gives `mem_storage` back to the consumers that were sent as file consumers: see `planMemoryConsumers`. */
export async function restoreMemoryStorage(
  context: Context,
  api: JetStreamApi,
  { plan, target }: PreparedRestore,
): Promise<void> {
  if (!versionRules(target.version).updatesConsumerStorage) return;
  const { stream } = plan;
  const names = consumersSentOnDisk(plan);
  const update = async (info: ConsumerInfo): Promise<boolean> => {
    // Before a cluster has assigned the consumer, the request would create a new one.
    if (!isLeaderResponse(info)) return false;
    const request = { stream_name: stream, config: { ...info.config, mem_storage: true } };
    await api.request(`CONSUMER.CREATE.${stream}.${info.name}`, request).catch(ignoring());
    return true;
  };
  const { withinMs } = timings.twoElections;
  await awaitConsumers(uncancelled(context), api, { stream, names, withinMs, isReady: update });
}
