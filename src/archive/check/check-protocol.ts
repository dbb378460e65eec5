import type { ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import type { GoneSequences } from "../../formats/archive/archive-report.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { TaskError } from "../../system/workers/worker-task.ts";

/** Shared between the thread that writes an archive and the worker that checks it. */
export interface CheckShared {
  /** i64 by {@link Count}. */
  readonly counters: SharedArrayBuffer;
  /** i32: a tick that is notified whenever the counters or the state change, and the state. */
  readonly flags: SharedArrayBuffer;
}

/**
 * `written`, `readBack`: bytes of the file. `decoded`: decompressed bytes. `beforeEnd`: bytes that were read back and
 * do not include the end of the archive, so that a server does not create the stream yet.
 */
export const Count = { written: 0, decoded: 1, messages: 2, readBack: 3, beforeEnd: 4, size: 5 } as const;

export const Flag = { ticks: 0, state: 1, running: 0, ended: 1, cancelled: 2 } as const;

export type CheckAnswer =
  /** `report`: undefined if the file was only hashed. */
  | {
      readonly kind: "report";
      readonly report: PackedReport | undefined;
      readonly sha256: string;
      readonly bytes: number;
    }
  | { readonly kind: "cancelled" };

/** A report that can be sent between threads, with sets of sequences as bytes. */
export type PackedReport = Omit<ArchiveReport, "live" | "gone"> & {
  readonly live: Omit<ArchiveReport["live"], "ranges"> & { readonly ranges: Uint8Array };
  readonly gone?: Readonly<Record<keyof GoneSequences, Uint8Array>> | undefined;
};

export function packReport({ gone, ...report }: ArchiveReport): PackedReport {
  const live = { ...report.live, ranges: report.live.ranges.toBytes() };
  return { ...report, live, gone: gone && eachReason((reason) => gone[reason].toBytes()) };
}

export function unpackReport({ gone, ...packed }: PackedReport): ArchiveReport {
  const live = { ...packed.live, ranges: SequenceRanges.fromBytes(packed.live.ranges) };
  const unpacked = (reason: keyof GoneSequences): SequenceRanges =>
    SequenceRanges.fromBytes(gone?.[reason] as Uint8Array);
  return { ...packed, live, ...(gone && { gone: eachReason(unpacked) }) };
}

/** Buffers to transfer instead of copying: tens of megabytes if a consumer has a million unacknowledged messages. */
export function consumerColumns(answer: CheckAnswer | TaskError): ArrayBuffer[] {
  if (answer.kind !== "report" || !answer.report) return [];
  return answer.report.consumers.flatMap(({ state }) => {
    if (!state) return [];
    const { pending, redelivered } = state;
    const columns = [pending.stream, pending.consumer, pending.time, redelivered.stream, redelivered.count];
    return columns.map(({ buffer }) => buffer as ArrayBuffer);
  });
}

function eachReason<Set>(of: (reason: keyof GoneSequences) => Set): Record<keyof GoneSequences, Set> {
  return { lost: of("lost"), deleted: of("deleted"), erased: of("erased"), removed: of("removed") };
}
