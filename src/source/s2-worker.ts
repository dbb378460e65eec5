/** The worker that compresses batches of uncompressed S2 chunks for `BackgroundCompression`. */
import { Kernels } from "../formats/kernels/kernels.ts";
import { S2Packer } from "../formats/s2/s2-packer.ts";
import { copyBytes } from "../system/workers/shared-pipe.ts";
import { serveOrders } from "../system/workers/worker-task.ts";

/** Complete S2 chunks in shared memory. The worker overwrites them with the result. */
export type CompressOrder = Uint8Array;

export interface CompressAnswer {
  readonly kind: "done";
  readonly length: number;
}

let output: Uint8Array;
let length = 0;
// A chunk never grows, and the packer has copied it before it writes, so the output cannot overtake the input.
const packer = new S2Packer(Kernels.create(), (chunk) => {
  copyBytes(chunk, output, length);
  length += chunk.length;
});

serveOrders((chunks: CompressOrder): CompressAnswer => {
  output = chunks;
  length = 0;
  packer.push(chunks);
  return { kind: "done", length };
});
