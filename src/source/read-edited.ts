import { setImmediate } from "node:timers/promises";
import type { ReadOptions } from "../archive/read/message-source.ts";
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { EditTarget } from "../formats/edit/archive-edit.ts";
import { ConsumerEditor } from "../formats/edit/consumer-editor.ts";
import type { EditSpec } from "../formats/edit/run-edit.ts";
import { type EditedStream, StreamEditor } from "../formats/edit/stream-editor.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { SubjectMap } from "../formats/subjects/subject-map.ts";
import type { BackupSource } from "./backup-source.ts";

/** The edits that take one pass. */
export type Cut = Pick<EditSpec, "select" | "subjectRules">;

export interface ReadEditedOptions
  extends Pick<ReadOptions, "signal" | "onRead">,
    Pick<EditTarget, "format" | "config"> {
  readonly cut?: Cut | undefined;
  /** Returns what receives the edited messages. The consumers have their new filters, and their old positions. */
  readonly begin: (kernels: Kernels, consumers: readonly ArchivedConsumer[]) => (batch: EntryBatch) => void;
  /** Called at the end, while the kernels are still valid. */
  readonly end?: (edited: EditedStream) => void;
}

/** A pool of WebAssembly instances: creating one costs more than restoring a small stream. Oversized ones are dropped. */
const spareKernels: Kernels[] = [];
const maxPooledBytes = 48 * 1024 * 1024;

/** Kernels for one reading. They are reset when it ends. */
export function borrowKernels(): { readonly kernels: Kernels } & Disposable {
  const kernels = spareKernels.pop() ?? Kernels.create();
  const giveBack = (): void => {
    kernels.reset();
    if (kernels.memoryBytes <= maxPooledBytes) spareKernels.push(kernels);
  };
  return { kernels, [Symbol.dispose]: giveBack };
}

/** Reads a source through an edit, and yields after each part. Throws what the source throws. */
export async function* readEdited(
  source: Pick<BackupSource, "consumers" | "read">,
  options: ReadEditedOptions,
): AsyncGenerator<void, EditedStream> {
  const { cut: { select, subjectRules } = {}, signal, onRead } = options;
  const edit = { select, subjects: subjectRules?.length ? new SubjectMap(subjectRules) : undefined };
  const consumers = await source.consumers(signal);
  using borrowed = borrowKernels();
  const { kernels } = borrowed;
  const write = options.begin(kernels, new ConsumerEditor(edit).result(consumers, undefined).kept);
  const editor = new StreamEditor(edit, { ...options, kernels, write });
  const take = (batch: EntryBatch): void => editor.messages(batch);
  const range = select && { firstSequence: select.firstSequence, lastSequence: select.lastSequence };
  const end = yield* source.read(take, { select: range, kernels, signal, onRead });
  const edited = editor.end(end, consumers);
  options.end?.(edited);
  return edited;
}

/** Reads to the end. Sockets and signals get their turn after each part. */
export async function drain<Result>(parts: AsyncGenerator<void, Result>): Promise<Result> {
  for (;;) {
    const part = await parts.next();
    if (part.done) return part.value;
    await setImmediate();
  }
}
