import { isRelightError } from "../errors.ts";
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import { idleV1, idleV2 } from "../formats/archive/archive-sink.ts";
import { ArchiveWalk } from "../formats/archive/archive-walk.ts";
import type { StreamMeta } from "../formats/filestore/meta-inf.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import type { StreamStateJson } from "../formats/natsarc/natsarc-json.ts";
import { readFrom } from "./format-of.ts";

/** The part of an archive before its messages: the stream's configuration in v1, its state and consumers in v2. */
export interface ArchiveHead {
  readonly stream?: StreamMeta | undefined;
  readonly state?: StreamStateJson | undefined;
  /** With "positions", their pending messages may be left out. */
  readonly consumers: readonly ArchivedConsumer[];
}

/** Reused for all heads: new memory for each of thousands would keep the garbage collector busy. */
let kernels: Kernels | undefined;

/** Reads the head of an archive. For a damaged one it returns at most the configuration. Throws FILE_SYSTEM. */
export function archiveHead(archive: string, readConsumers: true | "positions" = "positions"): ArchiveHead {
  let stream: StreamMeta | undefined;
  let state: StreamStateJson | undefined;
  let done = false;
  const consumers: ArchivedConsumer[] = [];
  const v1 = {
    ...idleV1,
    stream: (meta: StreamMeta): void => {
      stream = meta;
      done = true;
    },
  };
  const v2 = {
    ...idleV2,
    state: (found: StreamStateJson): void => {
      state = found;
    },
    consumer: (consumer: ArchivedConsumer): void => void consumers.push(consumer),
    messages: (): void => {
      done = true;
    },
  };
  kernels ??= Kernels.create();
  kernels.reset();
  const walk = new ArchiveWalk({ v1: () => v1, v2: () => v2 }, kernels, { readConsumers });
  try {
    readFrom(archive, (bytes) => {
      walk.push(bytes);
      return !done;
    });
  } catch (error) {
    // These are reported when the whole archive is read.
    if (!isRelightError(error, "ARCHIVE_DAMAGED", "ARCHIVE_UNSUPPORTED", "SNAPSHOT_INCOMPLETE")) throw error;
    return { stream, consumers: [] };
  }
  return { stream, state, consumers };
}
