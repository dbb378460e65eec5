import type { JetStreamApi } from "../jetstream/jetstream-api.ts";
import { newerServerNotice } from "../jetstream/known-servers.ts";
import type { PendingRestore } from "../restore/journal/pending/pending-restore.ts";
import type {
  FoundNote,
  PendingRestores,
  PendingRestoresOptions,
} from "../restore/journal/pending/pending-restores.ts";
import { countText, timeText } from "../text/text.ts";
import { isHoldingText, printMessage, terminalText, warnOnce } from "./output/print-text.ts";

/**
 * Reports on stderr what a person must know before any work in an account: a server that is newer than Relight, and
 * streams that killed restores have not brought back.
 */
export async function reportPending(api: JetStreamApi, options: PendingRestoresOptions = {}): Promise<PendingRestores> {
  const newer = newerServerNotice(api.serverVersion);
  if (newer) warnOnce(`${newer.text}. ${newer.hint}`);
  const { PendingRestores } = await import("../restore/journal/pending/pending-restores.ts");
  const { defaultNotesDirectory } = await import("../restore/journal/pending/note-files.ts");
  const notes = await PendingRestores.open(api, { registry: defaultNotesDirectory(), onNote: announce, ...options });
  for (const text of new Set(notes.found.map(foundText))) printMessage(text);
  return notes;
}

/** A process that gets SIGKILL can say nothing afterwards, so the terminal is told before a stream is deleted. */
function announce({ stream, before, command }: PendingRestore): void {
  // Where a directory cannot be written, the note may be nowhere else.
  if (before === null || isHoldingText() || !(process.stderr.isTTY || before.snapshot)) return;
  // A progress bar may be on the line. The command stays on one line, so that it can be copied.
  const text = `Deleting stream ${stream}. If this restore is interrupted, recover the stream with:\n  ${command}\n`;
  process.stderr.write(`${process.stderr.isTTY ? "\r\x1b[K" : ""}${terminalText(text)}`);
}

const conditions: Readonly<Record<FoundNote["state"], string>> = {
  missing: "is missing",
  "half-made": "is incomplete",
  unverified: "may be incomplete",
};

function foundText({ restore, files, state, running }: FoundNote): string {
  const { stream, since, before, command, note } = restore;
  if (restore.merge)
    return `relight: an undo or merge of "${stream}" started at ${timeText(since)} and did not finish\n   hint: Resume the operation: ${command}\n`;
  const how = running ? "was interrupted, failed or is still running elsewhere" : "was interrupted or failed";
  const what = `relight: stream "${stream}" ${conditions[state]} because the restore that started at ${timeText(since)} ${how}\n`;
  const hint = before ? `Recover the original stream (${countText(before.messages, "message")})` : "Rerun the restore";
  return `${what}   hint: ${hint}: ${command}\n         To leave the stream unchanged and dismiss this message, delete ${note ?? files.join(" ")}\n`;
}
