import { resolve } from "node:path";
import type { StreamConfig } from "../../../jetstream/api-types.ts";
import type { ServerMark } from "../../../jetstream/connected-as.ts";
import type { ProcessMark } from "../../../system/process-mark.ts";
import { visibleJson, visibleText } from "../../../text/visible-text.ts";

/**
 * A note that a stream is missing or half-made while a restore replaces or creates it. It is written before the stream
 * is deleted, and removed once the stream is complete.
 */
export interface PendingRestore {
  /** All copies of the note have the same id. */
  readonly id: string;
  /** The note next to the safety backup. Null: there is only the copy in the user's state directory. */
  readonly note: string | null;
  readonly stream: string;
  readonly server: ServerMark;
  /** Null: the server did not say. */
  readonly account: string | null;
  /** RFC 3339. */
  readonly since: string;
  /** The original stream. Null: there was none. */
  readonly before: OriginalStream | null;
  /** The backup that is being restored. */
  readonly after: RestoredInstead;
  /** Set by a merge: what the stream gets in the end, and the directory in which it saved a live stream. */
  readonly merge?:
    | {
        readonly config: StreamConfig;
        readonly consumers?: readonly string[] | undefined;
        readonly keepOrder?: boolean | undefined;
        readonly saved: string;
      }
    | undefined;
  /** Shell command that brings back the original stream, or repeats the restore if there was none. */
  readonly command: string;
  /** The process that restores. `host` identifies its machine. */
  readonly process: ProcessMark;
}

/** The end of a stream, which shows whether it is complete. */
export interface LastMessage {
  readonly lastSequence: number;
  /** When the last message was stored. Null: there is none, or the time will change. */
  readonly lastTime: string | null;
  /** The last sequence of the stream, which can be after its last message. */
  readonly streamLastSequence: number;
}

export interface OriginalStream extends LastMessage {
  readonly created: string | null;
  readonly messages: number;
  /** The directory of its safety backup, or its location in a repository. */
  readonly backup: string;
  /** Set if the safety backup is a held snapshot. */
  readonly snapshot?: string | undefined;
}

export interface RestoredInstead extends LastMessage {
  readonly backup: string;
}

const version = 1;

/** The text of the note: for people, and in its last line for the next run. Pure. */
export function formatNote(restore: PendingRestore): string {
  const { stream, before, account, server, since, command } = restore;
  const where = `${server.cluster ?? server.name ?? server.address}${account === null ? "" : `, account ${account}`}`;
  const merging = [
    `An undo or merge started at ${since} on ${where}.`,
    "If the process is no longer running, it was interrupted. Resume it without data loss:",
  ];
  const what = before
    ? [
        `A restore started replacing the stream at ${since} on ${where}.`,
        "If the process is no longer running, it was interrupted. The command below recovers the original stream",
        `(${before.messages} messages, up to sequence ${before.streamLastSequence}). A complete stream is left unchanged:`,
      ]
    : [
        `A restore started creating the stream at ${since} on ${where}.`,
        "If the process is no longer running, it was interrupted. Rerun the restore:",
      ];
  return [
    `The stream "${visibleText(stream)}" may be missing or incomplete.`,
    "",
    ...(restore.merge ? merging : what),
    "",
    `  ${command}`,
    "",
    "Relight deletes this file when the stream is complete. Do not edit the line below.",
    visibleJson({ relightDebt: version, ...restore }),
    "",
  ].join("\n");
}

/** Undefined if the text is not a note, or is from a newer release that this one cannot read. Pure. */
export function parseNote(text: string): PendingRestore | undefined {
  try {
    const { relightDebt, ...restore } = JSON.parse(text.trimEnd().split("\n").at(-1) ?? "") as PendingRestore & {
      readonly relightDebt: number;
    };
    const whole =
      typeof restore.stream === "string" && typeof restore.command === "string" && restore.server && restore.after;
    return relightDebt === version && whole ? restore : undefined;
  } catch {
    return undefined;
  }
}

/** Open pending of this process. They are printed if it ends now. */
export const unfinished = new Set<PendingRestore>();

/** The text to print if the process ends now. Pure. */
export function pendingRestoresText(pending: Iterable<PendingRestore>): string {
  return [...pending]
    .map(({ stream, before, command, note }) => {
      const what = before ? "is missing or incomplete on the server" : "may be incomplete on the server";
      const kept = note === null ? "" : `   These instructions are also saved in ${note}\n`;
      return `relight: stream "${stream}" ${what}. To recover it: ${command}\n${kept}`;
    })
    .join("");
}

/** A directory, or a stream in a snapshot of the run's repository. */
export type RestoredFrom =
  string | { readonly snapshot: string; readonly stream: string; readonly account?: string | undefined };

/** Returns the words of the command that restores it. With `withAccount`, they name the account too. Pure. */
export function restoreWords(from: RestoredFrom, withAccount = false): readonly string[] {
  if (typeof from === "string") return ["stream", "restore", resolve(from)];
  const { snapshot, account, stream } = from;
  return ["restore", snapshot, withAccount && account ? `${account}/${stream}` : stream];
}
