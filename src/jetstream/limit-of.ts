import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { StreamConfig } from "./api-types.ts";

/** A limit of a stream's configuration as a number to compare with. Servers write 0 or -1 for "none". */
export const limitOf = (value: unknown): number => (Number(value) > 0 ? Number(value) : Number.POSITIVE_INFINITY);

/** The settings by which a stream removes messages. */
export const limitNames = ["max_msgs", "max_bytes", "max_age", "max_msgs_per_subject"] as const;

export type Limits = { readonly [Name in (typeof limitNames)[number]]?: number };

/** Whether a new message can remove one that is not the oldest. */
export const overwritesMessages = (config: StreamConfig): boolean =>
  Number.isFinite(limitOf(config.max_msgs_per_subject)) || config.allow_rollup_hdrs === true;

/** Whether a message can make the server remove another one, or refuse one. Pure. */
export const hasCapacityLimits = (config: StreamConfig): boolean =>
  [config.max_msgs, config.max_bytes, config.max_msgs_per_subject].some((limit) => Number.isFinite(limitOf(limit)));

/** Whether it is a work queue or an interest stream. */
export const removesAcknowledged = (config: { readonly retention?: unknown }): boolean =>
  (config.retention ?? "limits") !== "limits";

type Stored = Pick<StreamConfig, "storage">;

/** What a server counts beside the subject, the headers and the payload. Source: nats-server `fileStoreMsgSize`. */
export const overheadBytes = ({ storage }: Stored, hasHeaders: boolean): number =>
  storage === "memory" ? 16 : 30 + (hasHeaders ? 4 : 0);

/** How a server counts a message. */
export function storedBytes({ rows }: EntryBatch, row: number, config: Stored): number {
  const headers = rows.headerLength[row] as number;
  const overhead = overheadBytes(config, headers > 0);
  return overhead + (rows.nameLength[row] as number) + headers + (rows.payloadLength[row] as number);
}
