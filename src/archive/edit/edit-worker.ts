/** The worker that edits an archive: it reads one file, several times if necessary, and writes another. */

import { closeSync, openSync, readSync } from "node:fs";
import { RelightError } from "../../errors.ts";
import type { ReadArchive } from "../../formats/archive/archive-sink.ts";
import { Obfuscator } from "../../formats/edit/obfuscator.ts";
import { compilePayloadFilters } from "../../formats/edit/payload-pattern.ts";
import { runEdit, WrongForecast } from "../../formats/edit/run-edit.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import { currentDate } from "../../system/context.ts";
import { serveOrders } from "../../system/workers/worker-task.ts";
import { outlineOf } from "../outline-of.ts";
import { taskKernels } from "../task-kernels.ts";
import { type EditAnswer, EditCounter, type EditOrder } from "./edit-protocol.ts";
import { PackedFile } from "./packed-file.ts";

const buffer = new Uint8Array(1024 * 1024);

function edit(order: EditOrder): EditAnswer {
  const { path, from, out, spec, format, config, lastSequence, atStart, known, keys, emptyAsIn29 } = order;
  const counters = new Int32Array(order.counters);
  const obfuscate = keys ? Obfuscator.fromKeyFile(JSON.stringify(keys), "the key file") : undefined;
  let { created } = order;
  const file = out === undefined ? undefined : new PackedFile(out, Kernels.create(), order, counters);
  try {
    const { report, head } = runEdit({
      read: reader(path, counters),
      from,
      incomplete: order.salvaged,
      spec: {
        ...spec,
        select: spec.select && { ...spec.select, ...compilePayloadFilters(order.payloadSources ?? {}) },
      },
      obfuscate,
      lastSequence,
      atStart,
      known,
      target: (stream) => {
        created ||= stream?.created;
        return { format, config, created: created || currentDate().toISOString(), emptyAsIn29, compress: false };
      },
      output: file
        ? {
            write: (piece) => file.write(piece),
            writeHead: (head, likely) => file.writeHead(head, likely),
          }
        : {},
      kernels: taskKernels,
      // The checksums may be checked last, because the file only appears when everything is done.
      verifyAtTheEnd: true,
      outline: order.outline ? () => outlineOf(path, taskKernels()) : undefined,
    });
    file?.finish(head);
    const headReplaced = head !== undefined;
    const unnoted = obfuscate?.unnoted ?? 0;
    return {
      kind: "done",
      report,
      created,
      headReplaced,
      unnoted,
      keyFile: obfuscate ? new TextEncoder().encode(obfuscate.keyFileText()) : undefined,
    };
  } finally {
    file?.close();
  }
}

function reader(path: string, counters: Int32Array): ReadArchive {
  return (take) => {
    const source = openSync(path, "r");
    try {
      for (;;) {
        if (Atomics.load(counters, EditCounter.cancelled) === 1) throw new RelightError("CANCELLED", "cancelled");
        const bytes = readSync(source, buffer, 0, buffer.length, null);
        if (bytes === 0 || take(buffer.subarray(0, bytes)) === false) return;
        Atomics.add(counters, EditCounter.readKiB, Math.round(bytes / 1024));
      }
    } finally {
      closeSync(source);
    }
  };
}

serveOrders((order: EditOrder): EditAnswer => {
  try {
    return edit(order);
  } catch (error) {
    if (error instanceof WrongForecast) return { kind: "again" };
    throw error;
  }
});
