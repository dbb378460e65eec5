import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import { isAtLeast, type ServerVersion } from "../../jetstream/server-version.ts";
import { shellCommand } from "../../shell-command.ts";
import type { LiveStream, Loss } from "./update-plan.ts";

/**
 * Consumers that may lose state when their stream gets fewer replicas, or moves. Seen on clusters of 2.9.25 to 2.14.6:
 * a consumer with another leader than its stream moves to the stream's leader. With a single replica it loses its
 * unacknowledged messages, and on 2.9 its position. With more it can lose the deliveries of the last second. Pure.
 */
export function lostPositions({ info, consumers }: LiveStream, config: StreamConfig, version: ServerVersion): Loss[] {
  const { config: before, cluster } = info;
  const [had, gets] = [before.num_replicas ?? 1, config.num_replicas ?? 1];
  const fields = differingFields(comparedStream(before), comparedStream(config));
  if (!cluster?.leader || isAtLeast(version, 2, 15)) return [];
  if (gets < had) {
    return consumers
      .filter((consumer) => consumer.cluster?.leader !== cluster.leader)
      .flatMap((consumer) => {
        const { num_replicas: own } = consumer.config;
        const alone = Boolean(own) && Number(own) < had;
        const text = lostState(consumer, alone, version);
        if (text === undefined) return [];
        const edit = shellCommand`nats consumer edit ${before.name} ${consumer.name} --replicas ${had}`;
        return [lossOf(consumer, `num_replicas ${gets}: ${text}${alone ? `; to keep them, first run: ${edit}` : ""}`)];
      });
  }
  const moves = fields.includes("placement") && config.placement != null;
  if (!moves || had > 1 || isAtLeast(version, 2, 11)) return [];
  return consumers.map((consumer) =>
    lossOf(consumer, "placement: it may start from the beginning after its stream has moved"),
  );
}

const lossOf = ({ name }: ConsumerInfo, text: string): Loss => ({
  by: `consumer ${name}`,
  messages: null,
  text: `consumer "${name}": ${text}`,
});

function lostState(consumer: ConsumerInfo, alone: boolean, version: ServerVersion): string | undefined {
  const { num_ack_pending: pending, delivered } = consumer;
  if (alone && !isAtLeast(version, 2, 10)) return delivered.stream_seq > 0 ? "it starts from the beginning" : undefined;
  return pending > 0 ? `its ${pending} unacknowledged messages may not be delivered again` : undefined;
}
