/** The worker that compresses the stored S2 chunks of a `BackgroundPacker`. */
import { Kernels } from "../formats/kernels/kernels.ts";
import { S2Packer } from "../formats/s2/s2-packer.ts";
import { copyBytes } from "../system/workers/shared-pipe.ts";
import { serveOrders } from "../system/workers/worker-task.ts";

export interface PackerAnswer {
  readonly kind: "packed";
  /** The length of the result, which overwrites the chunks. */
  readonly bytes: number;
}

/** The packer takes unshared memory several times as fast. */
const part = new Uint8Array(256 * 1024);
let target: Uint8Array = part;
let bytes = 0;
// No chunk grows, so the result never overtakes the bytes that are still to be read.
const packer = new S2Packer(Kernels.create(), (chunk) => {
  copyBytes(chunk, target, bytes);
  bytes += chunk.length;
});

serveOrders((wholeChunks: Uint8Array): PackerAnswer => {
  target = wholeChunks;
  bytes = 0;
  for (let at = 0; at < wholeChunks.length; at += part.length) {
    const shared = wholeChunks.subarray(at, at + part.length);
    copyBytes(shared, part);
    packer.push(part.subarray(0, shared.length));
  }
  return { kind: "packed", bytes };
});
