import type { StateAtStart } from "../../formats/archive/losses-at-start.ts";
import type { EditReport } from "../../formats/edit/archive-edit.ts";
import type { PayloadSources } from "../../formats/edit/message-filter.ts";
import type { KeyFile } from "../../formats/edit/obfuscator.ts";
import type { EditSpec } from "../../formats/edit/run-edit.ts";
import type { KnownMessages } from "../../formats/edit/with-limits.ts";
import type { SharedPipe } from "../../system/workers/shared-pipe.ts";

/** The task of the worker. */
export interface EditOrder {
  readonly path: string;
  readonly from: "v1" | "v2";
  /** The file to write, which must not exist yet. Absent: write nothing. */
  readonly out?: string | undefined;
  readonly spec: EditSpec;
  /** The payload filters, which `spec` lacks because compiled patterns cannot be sent to a thread. */
  readonly payloadSources?: PayloadSources;
  readonly format: "v1" | "v2";
  readonly config: { readonly name: string; readonly [key: string]: unknown };
  /** Creation time (RFC 3339). Default: from the archive, or else now. */
  readonly created?: string | undefined;
  readonly lastSequence: number;
  /** The state of the stream when its snapshot started, if known. */
  readonly atStart?: StateAtStart | undefined;
  readonly known?: KnownMessages | undefined;
  /** This is the readable part of a damaged archive, and the user knows what is missing. */
  readonly salvaged: boolean;
  /** Trust the index of a v1 archive. If it is wrong, the answer is `again`, and the written file is useless. */
  readonly outline: boolean;
  /** For a server of version 2.9. */
  readonly emptyAsIn29: boolean;
  /** The secret of 32 bytes, and the names that were replaced before. */
  readonly keys?: KeyFile | undefined;
  /** i32 by {@link EditCounter}. */
  readonly counters: SharedArrayBuffer;
  /** Passes the blocks of the new file to the compression thread, once that reads from it. */
  readonly pipe: SharedPipe;
}

/**
 * `readKiB`: read so far, in all passes. `cancelled`: 1 to stop. `writtenKiB`: size of the new file. `readable`: 1 once
 * the beginning of the file is probably final. `madeKiB`: size of the new file before compression.
 */
export const EditCounter = { readKiB: 0, cancelled: 1, writtenKiB: 2, readable: 3, madeKiB: 4, size: 5 } as const;

/** Stores the size of the new file, in KiB so that it fits into an i32. */
export function storeWritten(counters: Int32Array, bytes: number): void {
  Atomics.store(counters, EditCounter.writtenKiB, Math.floor(bytes / 1024));
}

export type EditAnswer =
  | {
      readonly kind: "done";
      readonly report: EditReport;
      /** Creation time from the order or the source; undefined if neither has it. */
      readonly created: string | undefined;
      /** Content of the new key file. */
      readonly keyFile?: Uint8Array | undefined;
      /** How many replaced values did not fit into the key file. */
      readonly unnoted: number;
      /** The beginning of the file has changed since it was marked as readable. */
      readonly headReplaced: boolean;
    }
  | { readonly kind: "again" };
