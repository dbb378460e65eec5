import { bucketKind } from "../../archive/read/bucket-content.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";

/**
 * The order in which a run reads streams, after it has read all consumer positions.
 *
 * A worker publishes its result, and then acknowledges its input. So if every stream ends after the positions were read,
 * the snapshot has the result of everything that it records as acknowledged. A queue also records acknowledgements by
 * dropping messages, so queues come before the streams that get their results. Messages refer to keys and objects, and
 * keys to objects, so those come last.
 */
export const readOrder = ["queues", "streams", "keys", "objects"] as const;

export type ReadPhase = (typeof readOrder)[number];

/** Pure. */
export function readPhaseOf(config: StreamConfig): ReadPhase {
  if (removesAcknowledged(config)) return "queues";
  const kind = bucketKind(config);
  if (kind === undefined) return "streams";
  return kind === "key-value" ? "keys" : "objects";
}
