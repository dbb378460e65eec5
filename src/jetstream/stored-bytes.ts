import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { StreamConfig } from "./api-types.ts";

/** How a server counts a message. Source: nats-server `fileStoreMsgSize` and `memStoreMsgSize`. */
export function storedBytes({ rows }: EntryBatch, row: number, { storage }: Pick<StreamConfig, "storage">): number {
  const headers = rows.headerLength[row] as number;
  const overhead = storage === "memory" ? 16 : 30 + (headers > 0 ? 4 : 0);
  return overhead + (rows.nameLength[row] as number) + headers + (rows.payloadLength[row] as number);
}
