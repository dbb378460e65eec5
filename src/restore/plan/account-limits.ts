import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import { Flag } from "../../hints/flag.ts";
import type { AccountInfo, AccountLimits, StreamConfig } from "../../jetstream/api-types.ts";
import { formatBytes } from "../../text/text.ts";
import type { Refusal } from "./restore-plan.ts";

interface Usage {
  readonly storage: number;
  readonly memory: number;
  readonly reserved_storage?: number;
  readonly reserved_memory?: number;
  readonly streams: number;
  readonly consumers: number;
  readonly limits: AccountLimits;
}

/** A stream, as far as it counts for the limits. */
export interface Occupant {
  readonly config: StreamConfig;
  readonly state: { readonly bytes: number };
}

/** An account without any limits. */
export const unlimitedAccount: AccountInfo = {
  memory: 0,
  storage: 0,
  streams: 0,
  consumers: 0,
  limits: { max_memory: -1, max_storage: -1, max_streams: -1, max_consumers: -1 },
};

/** Whether an account allows a number of replicas: an account with tiers needs a tier for it. Pure. */
export function allowsReplicas({ tiers }: AccountInfo, replicas: number): boolean {
  return !tiers || Object.keys(tiers).length === 0 || tiers[`R${replicas}`] !== undefined;
}

/** The limits for a stream: those of its tier, if the account has tiers. Pure. */
export const limitsFor = (account: AccountInfo, { num_replicas = 1 }: StreamConfig): AccountLimits =>
  (account.tiers?.[`R${num_replicas}`] as Usage | undefined)?.limits ?? account.limits;

/** How many more bytes of messages the account lets a stream store. Pure. */
export function freeBytes(account: AccountInfo, { storage, num_replicas = 1 }: StreamConfig): number {
  const tier = account.tiers?.[`R${num_replicas}`] as Usage | undefined;
  const usage: Usage = tier ?? account;
  const [limit, used] =
    storage === "memory" ? [usage.limits.max_memory, usage.memory] : [usage.limits.max_storage, usage.storage];
  return limit < 0 ? Number.POSITIVE_INFINITY : (limit * (tier ? num_replicas : 1) - used) / num_replicas;
}

/** How many copies of the replaced stream free space for the new one: none in another storage or another tier. */
function copiesFreed(config: StreamConfig, tiers: boolean, replaced: Occupant | undefined): number {
  if (!replaced || (replaced.config.storage === "memory") !== (config.storage === "memory")) return 0;
  const copies = replaced.config.num_replicas ?? 1;
  if (tiers) return copies === (config.num_replicas ?? 1) ? 1 : 0;
  return copies;
}

/** Whether the replaced stream counts for the same `max_streams` as the new one. */
const freesPlace = (config: StreamConfig, tiers: boolean, replaced: Occupant | undefined): boolean =>
  replaced !== undefined && (!tiers || (replaced.config.num_replicas ?? 1) === (config.num_replicas ?? 1));

/**
 * The account once a stream of this size is restored. What a replaced stream frees counts only for its successor, as
 * it may have to be put back. Pure.
 */
export function withStreamUsage(
  account: AccountInfo,
  config: StreamConfig,
  bytes: number,
  replaced: Occupant | undefined,
): AccountInfo {
  const replicas = config.num_replicas ?? 1;
  const tier = account.tiers?.[`R${replicas}`] as Usage | undefined;
  const usage: Usage = tier ?? account;
  const kind = config.storage === "memory" ? "memory" : "storage";
  const freed = copiesFreed(config, tier !== undefined, replaced) * (tier ? replicas : 1);
  const reserve = (of: StreamConfig | undefined): number => Math.max(0, of?.max_bytes ?? 0);
  const grown = {
    streams: usage.streams + (freesPlace(config, tier !== undefined, replaced) ? 0 : 1),
    [kind]: usage[kind] + Math.max(0, bytes * replicas - freed * (replaced?.state.bytes ?? 0)),
    [`reserved_${kind}`]:
      (usage[`reserved_${kind}`] ?? 0) + Math.max(0, reserve(config) - (freed > 0 ? reserve(replaced?.config) : 0)),
  };
  return tier
    ? { ...account, tiers: { ...account.tiers, [`R${replicas}`]: { ...tier, ...grown } } }
    : { ...account, ...grown };
}

const mebibytes = (bytes: number): string =>
  bytes < 2 ** 20 ? formatBytes(bytes) : `${(bytes / 2 ** 20).toLocaleString("en", { maximumFractionDigits: 1 })} MiB`;

/**
 * Limits of the account, or of its tier for this number of replicas, that the restore would exceed. `replaced`: the
 * stream that is deleted first. `unpacked`: bytes that the server reserves during the restore, beside `max_bytes`.
 * -1 means unlimited, and so does 0 for streams and consumers. Pure.
 */
export function limitRefusals(
  config: StreamConfig,
  facts: Pick<ArchiveFacts, "decodedBytes" | "consumers">,
  account: AccountInfo,
  replaced: Occupant | undefined,
  unpacked = 0,
): Refusal[] {
  const replicas = config.num_replicas ?? 1;
  const tier = account.tiers?.[`R${replicas}`] as Usage | undefined;
  if (!allowsReplicas(account, replicas)) {
    return [
      {
        code: "account-tier",
        text: `the account has no JetStream tier for R${replicas} streams`,
        hint: `Pass ${Flag.replicas} with one of: ${Object.keys(account.tiers ?? {}).join(", ")}.`,
      },
    ];
  }
  const usage: Usage = tier ?? account;
  const refusals: Refusal[] = [];
  const memory = config.storage === "memory";
  const limit = memory ? usage.limits.max_memory : usage.limits.max_storage;
  if (limit >= 0) {
    // Without tiers every replica counts; with tiers a tier's limit is per replica.
    const factor = tier ? 1 : replicas;
    const freed = copiesFreed(config, tier !== undefined, replaced) * (replaced?.state.bytes ?? 0);
    const used = Math.max(0, (memory ? usage.memory : usage.storage) / (tier ? replicas : 1) - freed);
    const needed = facts.decodedBytes * factor;
    if (used + needed > limit) {
      refusals.push({
        code: "account-storage",
        text: `the stream requires about ${mebibytes(needed)}, but the account already uses ${mebibytes(used)} of its ${mebibytes(limit)} storage limit`,
        hint: "Free up storage in the account, or raise the account's storage limit.",
      });
    }
    const reserve = (config.max_bytes ?? -1) > 0 ? (config.max_bytes as number) * factor : 0;
    const freedReserve =
      copiesFreed(config, tier !== undefined, replaced) * Math.max(0, replaced?.config.max_bytes ?? 0);
    const reserved = Math.max(0, ((memory ? usage.reserved_memory : usage.reserved_storage) ?? 0) - freedReserve);
    if (reserve > 0 && reserved + reserve > limit) {
      refusals.push({
        code: "account-reservation",
        text: `max_bytes would reserve ${mebibytes(reserve)}, but the account has already reserved ${mebibytes(reserved)} of its ${mebibytes(limit)} limit`,
        hint: `Pass ${Flag.streamConfig} with a smaller max_bytes, or raise the account's limit.`,
      });
    } else if (unpacked > 0 && reserved + reserve + unpacked * factor > limit) {
      refusals.push({
        code: "account-reservation",
        text:
          `the restore would exceed the account's ${mebibytes(limit)} limit. Streams reserve ` +
          `${mebibytes(reserved + reserve)} (max_bytes), and the restore temporarily needs another ` +
          `${mebibytes(unpacked * factor)}`,
        hint: `For the duration of the restore, raise the account's limit by ${mebibytes(2 ** 20 + reserved + reserve + unpacked * factor - limit)}, or lower the max_bytes of a stream.`,
      });
    }
  }
  const { max_streams: maxStreams, max_consumers: maxConsumers } = usage.limits;
  if (maxStreams > 0 && usage.streams + (freesPlace(config, tier !== undefined, replaced) ? 0 : 1) > maxStreams) {
    refusals.push({
      code: "account-streams",
      text: `the account has reached its stream limit (${usage.streams} of ${maxStreams})`,
      hint: "Delete a stream, or raise the account's stream limit.",
    });
  }
  if (maxConsumers > 0 && facts.consumers.length > maxConsumers) {
    refusals.push({
      code: "account-consumers",
      text: `the backup contains ${facts.consumers.length} consumers, but the account allows only ${maxConsumers} per stream`,
      hint: "Raise the account's consumer limit.",
    });
  }
  if (maxConsumers > 0 && Number(config.max_consumers ?? -1) > maxConsumers) {
    refusals.push({
      code: "account-consumers",
      text: `max_consumers is ${config.max_consumers}, but the account allows at most ${maxConsumers} per stream`,
      hint: `Pass ${Flag.streamConfig} with a smaller max_consumers, or raise the account's limit.`,
    });
  }
  if (usage.limits.max_bytes_required && (config.max_bytes ?? -1) <= 0) {
    refusals.push({
      code: "account-max-bytes",
      text: "the account requires max_bytes on every stream, but this stream does not set it",
      hint: `Pass ${Flag.streamConfig} with a configuration that sets max_bytes.`,
    });
  }
  const perStream = Number(usage.limits[memory ? "memory_max_stream_bytes" : "storage_max_stream_bytes"] ?? -1);
  if (perStream > 0 && (config.max_bytes ?? -1) > perStream) {
    refusals.push({
      code: "account-max-bytes",
      text: `max_bytes is ${config.max_bytes}, but the account allows at most ${perStream} per stream`,
      hint: `Pass ${Flag.streamConfig} with a smaller max_bytes, or raise the account's limit.`,
    });
  }
  return refusals;
}
