import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { DrilledMessages } from "../../maintenance/overview/restore-drill-report.ts";

/** Counts messages in ascending order, and their bytes as a server does. */
export class MessageTally {
  /** What a server adds for a message, and for its headers. Source: nats-server server/filestore.go, server/memstore.go. */
  readonly #overhead: readonly [number, number];
  readonly #total = { firstSequence: 0, lastSequence: 0, messages: 0, bytes: 0 };

  constructor({ storage }: StreamConfig) {
    this.#overhead = storage === "memory" ? [16, 0] : [30, 4];
  }

  get total(): DrilledMessages {
    return { ...this.#total };
  }

  messages({ rows, count }: EntryBatch): void {
    if (count === 0) return;
    const [ofMessage, ofHeaders] = this.#overhead;
    const total = this.#total;
    for (let row = 0; row < count; row++) {
      const headers = rows.headerLength[row] as number;
      const content = (rows.nameLength[row] as number) + headers + (rows.payloadLength[row] as number);
      total.bytes += ofMessage + content + (headers > 0 ? ofHeaders : 0);
    }
    total.firstSequence ||= rows.sequence[0] as number;
    total.lastSequence = rows.sequence[count - 1] as number;
    total.messages += count;
  }
}
