/** The worker that compresses segments. */

import { freeMemory } from "../../system/free-memory.ts";
import { copyBytes } from "../../system/workers/shared-pipe.ts";
import { serveOrders } from "../../system/workers/worker-task.ts";
import { compressNow } from "./compress-now.ts";

export interface CompressAnswer {
  readonly kind: "compressed";
  /** The compressed length. The result overwrites the content, so the calling thread has no garbage to collect. */
  readonly bytes: number;
}

serveOrders((content: Uint8Array): CompressAnswer => {
  const compressed = compressNow(content);
  const bytes = compressed.length;
  copyBytes(compressed, new Uint8Array(content.buffer, content.byteOffset, bytes));
  freeMemory(compressed);
  return { kind: "compressed", bytes };
});
