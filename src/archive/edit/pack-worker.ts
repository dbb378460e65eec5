/** The worker that compresses the blocks of an archive from another thread, and appends them to the file. */
import { S2Packer } from "../../formats/s2/s2-packer.ts";
import { PipeBroken, PipeReader, type SharedPipe } from "../../system/workers/shared-pipe.ts";
import { serveOrders } from "../../system/workers/worker-task.ts";
import { taskKernels } from "../task-kernels.ts";
import { storeWritten } from "./edit-protocol.ts";
import { PieceFile } from "./piece-file.ts";

export interface PackOrder {
  /** The file. It exists once the first block arrives. */
  readonly path: string;
  readonly pipe: SharedPipe;
  /** The counters of the edit. */
  readonly counters: SharedArrayBuffer;
}

export type PackAnswer =
  | { readonly kind: "done" }
  /** The other thread failed, and reports the error itself. */
  | { readonly kind: "broken" };

function pack({ path, counters }: PackOrder, reader: PipeReader): void {
  const shared = new Int32Array(counters);
  let file: PieceFile | undefined;
  try {
    const packer = new S2Packer(taskKernels(), (chunk) => file?.write(chunk));
    reader.begin();
    for (let piece = reader.next(); piece; piece = reader.next()) {
      file ??= new PieceFile(path, "a", (bytes) => storeWritten(shared, bytes));
      packer.push(piece);
    }
    file?.flush();
  } finally {
    file?.close();
  }
}

serveOrders((order: PackOrder): PackAnswer => {
  const reader = new PipeReader(order.pipe);
  try {
    pack(order, reader);
    reader.end();
    return { kind: "done" };
  } catch (error) {
    reader.break();
    if (error instanceof PipeBroken) return { kind: "broken" };
    throw error;
  }
});
