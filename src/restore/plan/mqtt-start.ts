import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { RestoreTarget } from "./restore-plan.ts";

/**
 * The fields that make a consumer of MQTT keep its start. In a cluster before 2.15, one that has had no delivery starts
 * again by its policy `new`, and so skips all that waits for its device. MQTT never looks at the policy again. Pure.
 */
export function mqttStart(
  stream: string,
  { config, state }: ConsumerFacts,
  { clustered, version }: Pick<RestoreTarget, "clustered" | "version">,
): Readonly<Record<string, unknown>> {
  const isAtRisk = clustered && versionRules(version).electsEmptyConsumers && config.deliver_policy === "new";
  if (!isMqttStream(stream) || !isAtRisk || state?.delivered.consumer_seq) return {};
  return { deliver_policy: "by_start_sequence", opt_start_seq: (state?.delivered.stream_seq ?? 0) + 1 };
}
