import { rm, stat } from "node:fs/promises";
import { WrongForecast } from "../../formats/edit/run-edit.ts";
import { ArchiveCheck, type CheckedArchive } from "../check/archive-check.ts";
import { type Done, type EditWatch, editInWorker } from "./edit-in-worker.ts";
import type { EditOrder } from "./edit-protocol.ts";

/** Trusts the index of a v1 archive, which saves one pass over it. If the index was wrong, starts again without it. */
export async function trustingIndex<Order extends Omit<EditOrder, "counters" | "pipe" | "outline">, Result>(
  order: Order,
  run: (order: Order & { readonly outline: boolean }) => Promise<Result>,
): Promise<Result> {
  try {
    return await run({ ...order, outline: order.from === "v1" && !order.salvaged });
  } catch (error) {
    if (!(error instanceof WrongForecast)) throw error;
  }
  if (order.out !== undefined) await rm(order.out, { force: true });
  return await run({ ...order, outline: false });
}

/**
 * Writes the new archive, while another worker reads it back and verifies it. If the beginning of the file is replaced
 * at the end, the whole file is verified again: the result is always about the final file.
 */
export async function editAndCheck(
  order: Omit<EditOrder, "counters" | "pipe"> & { readonly out: string },
  watch: EditWatch,
): Promise<{ readonly done: Done; readonly checked: CheckedArchive }> {
  const { out, config } = order;
  let check: ArchiveCheck | undefined;
  const start = (): ArchiveCheck => ArchiveCheck.start(out, { streamName: config.name });
  const onWritten = (bytes: number): void => {
    check ??= start();
    check.available(bytes);
  };
  try {
    ArchiveCheck.prepare();
    const done = await editInWorker(order, { ...watch, onWritten });
    if (done.headReplaced) {
      await check?.cancel();
      check = undefined;
    }
    check ??= start();
    check.available((await stat(out)).size);
    return { done, checked: await check.finish() };
  } catch (error) {
    await check?.cancel();
    throw error;
  }
}
