import { ignoring } from "../../errors.ts";
import type { ArchiveFacts, ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { ConsumerConfig, ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { filtersOf, subjectsOf } from "../../jetstream/consumer-filters.ts";
import { isLongLivedConsumer } from "../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isAtLeast, parseServerVersion } from "../../jetstream/server-version.ts";
import type { BackupDescription, ConsumerOutcome } from "../../source/backup-source.ts";
import { floorOf, skipsIfRestarted } from "../plan/consumer-positions.ts";
import type { Fault } from "../plan/fault.ts";

/** The sequences that a consumer has passed without a delivery, because it restarted by its deliver policy. */
export interface ConsumerJump {
  readonly name: string;
  readonly config: ConsumerConfig;
  readonly first: number;
  readonly last: number;
  /** The sequence at which it really resumes. */
  readonly resumesAt: number;
}

/**
 * Undefined if the consumer has kept its position or only repeats messages. A working client also takes a consumer ahead,
 * but raises its delivery count. `isRecreated`: that count has restarted although the position was kept. Pure.
 */
export function findJump(
  archived: ConsumerFacts,
  { name, config, delivered }: ConsumerInfo,
  stream: StreamInfo,
  isRecreated: boolean,
): ConsumerJump | undefined {
  if (!archived.state || !isLongLivedConsumer(archived.config) || !skipsIfRestarted({ ...archived, config }))
    return undefined;
  const hasLostCount = !isRecreated && delivered.consumer_seq < archived.state.delivered.consumer_seq;
  if (!hasLostCount && delivered.consumer_seq > 0) return undefined;
  const first = Math.max(floorOf(archived) + 1, stream.state.first_seq);
  // This policy also skips superseded messages after its start.
  const skipsSuperseded =
    hasLostCount && config.deliver_policy === "last_per_subject" && stream.config.max_msgs_per_subject !== 1;
  const last = skipsSuperseded ? stream.state.last_seq - 1 : delivered.stream_seq - delivered.consumer_seq;
  return last >= first ? { name, config, first, last, resumesAt: delivered.stream_seq + 1 } : undefined;
}

/** Drops the jumps that passed no message of the consumer's subjects. If that cannot be read, the jump counts. */
export async function confirmJumps(
  api: JetStreamApi,
  stream: StreamInfo,
  jumps: readonly ConsumerJump[],
): Promise<ConsumerJump[]> {
  const passesMessage = async ({ config, first, last }: ConsumerJump): Promise<boolean> => {
    for (const subject of subjectsOf(config)) {
      const next = await findMessage(api, stream, { seq: first, next_by_subj: subject });
      if (next && next.seq <= last) return true;
    }
    return false;
  };
  const confirmed: ConsumerJump[] = [];
  for (const jump of jumps) if ((await passesMessage(jump).catch(ignoring())) ?? true) confirmed.push(jump);
  return confirmed;
}

/** Pure. */
export const skippedFault = (stream: string, { name, config, first, last, resumesAt }: ConsumerJump): Fault => ({
  text:
    `consumer "${name}" lost its position and will ` +
    (resumesAt > first
      ? `resume at sequence ${resumesAt} instead of ${first}. `
      : "receive only the newest message of each subject. ") +
    `It skips messages between sequences ${first} and ${last}`,
  hint: recoverSkippedHint(stream, name, config, first),
});

/**
 * On 2.10, a replicated consumer with the policy `last` reports position 0 until its first delivery, wherever it has started.
 * It is restored at that position. Pure.
 */
export function findUnknownStarts({ config: stream, facts, serverVersion }: BackedUpStream): ConsumerOutcome[] {
  const version = parseServerVersion(serverVersion ?? "");
  if ((stream.num_replicas ?? 1) === 1 || facts.messages < 2 || (version && isAtLeast(version, 2, 11))) return [];
  return facts.consumers
    .filter(({ config, state }) => config.deliver_policy === "last" && state?.delivered.stream_seq === 0)
    .map(({ name }) => ({
      name,
      outcome: "behind",
      text: `consumer "${name}" will start at the first message, because the server did not report its start`,
    }));
}

type BackedUpStream = Pick<BackupDescription, "config" | "serverVersion"> & {
  readonly facts: Pick<ArchiveFacts, "messages" | "consumers">;
};

/** Pure. */
export const lostConsumerFault = (stream: string, name: string): Fault => ({
  text: `consumer "${name}" could not be recreated`,
  hint: `Restore it from a backup: ${shellCommand`relight undo ${stream} --consumer ${name}`}`,
});

/** A second consumer leaves the application's own one as it is declared, and works on every server. Pure. */
export function recoverSkippedHint(stream: string, name: string, config: ConsumerConfig, first: number): string {
  const typed = filtersOf(config).flatMap((filter) => ["--filter", filter]);
  const command = shellCommand`nats consumer add ${stream} ${`${name}-from-${first}`} --pull --deliver ${first} ${{ typed }} --defaults`;
  return `Create a second consumer, and process the skipped messages from it: ${command}`;
}

/** Reports the settings that Relight had to change to keep the position, and that no update can change back. Pure. */
export function findChangedSettings(
  stream: string,
  { name, config: original }: ConsumerFacts,
  { config }: ConsumerInfo,
): Fault | undefined {
  if (!original.durable_name) return undefined;
  const hasOtherStart = config.opt_start_seq !== undefined && config.opt_start_seq !== original.opt_start_seq;
  const settings = [
    ...(hasOtherStart ? [`deliver_policy: by_start_sequence, opt_start_seq: ${config.opt_start_seq}`] : []),
    ...(original.mem_storage === true && !config.mem_storage ? ["mem_storage: false"] : []),
  ];
  if (settings.length === 0) return undefined;
  return {
    text: `consumer "${name}" was restored with ${settings.join(", ")}, so declaring it with its original configuration will fail`,
    hint:
      "Use these settings in the application. Alternatively, delete the consumer once it has no backlog, and let the " +
      `application recreate it by its deliver policy: ${shellCommand`nats consumer rm ${stream} ${name}`}`,
  };
}
