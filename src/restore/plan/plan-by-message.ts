import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import { versionRules, whyNoMirrorPromotion } from "../../jetstream/version-rules.ts";
import { limitRefusals, limitsFor, withStreamUsage } from "./account-limits.ts";
import { formatConsumerNames } from "./consumer-names.ts";
import { chooseRecreationMethod, consumersNeedingRepublish, floorOf } from "./consumer-positions.ts";
import type { Refusal, RestorePlan, RestoreSource, RestoreTarget } from "./restore-plan.ts";
import { targetStreams } from "./target-streams.ts";

/** Gaps are filled with messages that are deleted again. This is the most that a restore may publish. */
const maxGaps = 2_000_000;
/** The subject of such a message, and what a server adds for each message in memory. */
const fillerBytes = 35 + 16;

/**
 * How to restore a stream in memory to a server that cannot restore its archive; undefined if it can. From 2.12 on a
 * mirror can become an ordinary stream, which keeps the times of the messages. But it copies them all at once, which
 * is too late for a consumer that can only be created at its position.
 */
export function messageRoute(
  { facts, unpublishable }: Pick<RestoreSource, "facts" | "unpublishable">,
  config: StreamConfig,
  target: RestoreTarget,
): Extract<RestorePlan["route"], "by-message" | "through-mirror"> | undefined {
  if (config.storage !== "memory" || facts.format !== "v2" || versionRules(target.version).memorySnapshots)
    return undefined;
  if (!unpublishable && consumersNeedingRepublish(facts, config, target.version).length > 0) return "by-message";
  return mayMirror(facts, config, target) && hasRoomForFiles(facts, config, target) ? "through-mirror" : "by-message";
}

const mayMirror = (facts: ArchiveFacts, config: StreamConfig, { version }: RestoreTarget): boolean =>
  whyNoMirrorPromotion(version, config.num_replicas) === undefined && facts.messages > 0;

/** Whether the account has room for the temporary file stream beside the restored one. */
function hasRoomForFiles(facts: ArchiveFacts, config: StreamConfig, target: RestoreTarget): boolean {
  const account = withStreamUsage(target.account, config, 0, targetStreams(target).byName.get(config.name));
  const files: StreamConfig = { name: config.name, storage: "file", num_replicas: 1 };
  const size = { decodedBytes: facts.bytes ?? facts.decodedBytes, consumers: [] };
  return limitRefusals(files, size, account, undefined, size.decodedBytes).length === 0;
}

/** The memory that the messages take which fill gaps until the end of such a restore. Pure. */
export function gapBytes(route: "by-message" | "through-mirror", facts: ArchiveFacts): number {
  const last = facts.messages === 0 ? 0 : facts.streamLastSequence - facts.lastSequence;
  return (route === "by-message" ? gapsOf(facts) : last) * fillerBytes;
}

const gapsOf = (facts: ArchiveFacts): number =>
  facts.messages === 0 ? 0 : facts.streamLastSequence - facts.firstSequence + 1 - facts.messages;

/** Why such a restore would lose something, or take forever. Pure. */
export function messageRefusals(facts: ArchiveFacts, config: StreamConfig, target: RestoreTarget): Refusal[] {
  const refusals: Refusal[] = [];
  const server = `nats-server ${target.version.text}`;
  const refuse = (code: string, text: string, hint = "Restore to nats-server 2.15 or newer."): void => {
    refusals.push({ code, text, hint });
  };
  if (config.mirror) {
    refuse(
      "memory-mirror",
      `${server} cannot restore the messages of a mirror with memory storage`,
      "Recreate the mirror. It will resync from its origin stream.",
    );
  }
  for (const [field, what] of [
    ["allow_msg_schedules", "scheduled messages would run again"],
    ["allow_msg_counter", "counters would be incremented twice"],
  ] as const) {
    if (config[field] === true)
      refuse("memory-headers", `restoring to ${server} requires republishing the messages, so ${what}`);
  }
  if (config.retention === "interest" && !isAtLeast(target.version, 2, 10)) {
    refuse(
      "memory-interest",
      `${server} deletes the messages of an interest stream before its consumers can be created`,
    );
  }
  if (limitsFor(target.account, config).max_bytes_required) {
    refuse(
      "account-max-bytes",
      `${server} can only restore a memory stream with its limits temporarily removed, but the account requires max_bytes`,
      `Pass ${Flag.storage} file, or restore to nats-server 2.15 or newer.`,
    );
  }
  const gaps = gapsOf(facts);
  if (gaps > maxGaps) {
    refuse(
      "memory-gaps",
      `too many deleted sequence numbers (${gaps}): the restore would have to publish and delete a placeholder message for each one`,
    );
  }
  return refusals;
}

/** What such a restore changes. Pure. */
export function messageWarnings(
  route: "by-message" | "through-mirror",
  facts: ArchiveFacts,
  config: StreamConfig,
  target: RestoreTarget,
): string[] {
  const server = `nats-server ${target.version.text}`;
  const warnings: string[] = [];
  if (route === "through-mirror") {
    warnings.push(
      `${server} cannot restore directly to memory storage, so messages are copied through a temporary file stream. ` +
        "Sequence numbers and timestamps are preserved, but Nats-Expected-* and Nats-Batch-* headers are removed",
    );
  } else if (facts.messages > 0) {
    warnings.push(
      `${server} cannot restore directly to memory storage, so messages are republished. They keep their sequence numbers, but get ` +
        "new timestamps. Headers that the server acts on may be removed",
    );
    const needRepublish = consumersNeedingRepublish(facts, config, target.version);
    if (mayMirror(facts, config, target) && needRepublish.length > 0) {
      warnings.push(
        `only republishing preserves both the position and the deliver policy of ${formatConsumerNames(needRepublish)}. ` +
          `To preserve timestamps too, pass ${Flag.storage} file or restore to nats-server 2.15 or newer`,
      );
    } else if (mayMirror(facts, config, target)) {
      warnings.push("to preserve timestamps, raise the account's limits to allow one more file stream");
    } else if (versionRules(target.version).promotesMirrors) {
      const obstacle = whyNoMirrorPromotion(target.version, config.num_replicas);
      warnings.push(`timestamps cannot be preserved while ${obstacle}`);
    }
    if (!isAtLeast(target.version, 2, 10)) {
      warnings.push("messages are published to the stream's own subjects, so subscribers will receive them again");
    }
    if (Number(config.max_age ?? 0) > 0) warnings.push("max_age is counted from the time of the restore");
  }
  if (facts.consumers.some((consumer) => floorOf(consumer) > 0)) {
    warnings.push("consumers are recreated and resume after their ack floors. Their delivery counts are not preserved");
  }
  const input = { stream: config, bounds: facts, version: target.version, isRepublished: route === "by-message" };
  const changed = facts.consumers.filter(
    (consumer) => consumer.config.durable_name && chooseRecreationMethod(consumer, input) === "start-sequence",
  );
  if (changed.length > 0) {
    warnings.push(
      `${formatConsumerNames(changed)} will get a new start sequence (deliver policy by_start_sequence). Declarations with the original configuration will fail`,
    );
  }
  return warnings;
}
