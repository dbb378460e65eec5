import type { JetStreamApi } from "../jetstream/jetstream-api.ts";
import { newerServerNotice } from "../jetstream/known-servers.ts";
import type { PendingRestore } from "../restore/journal/pending/pending-restore.ts";
import type {
  FoundNote,
  PendingRestores,
  PendingRestoresOptions,
} from "../restore/journal/pending/pending-restores.ts";
import { countText } from "../text/text.ts";
import { printMessage, terminalText, warnOnce } from "./output/print-text.ts";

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
  if (before === null || !(process.stderr.isTTY || before.snapshot)) return;
  // A progress bar may be on the line. The command stays on one line, so that it can be copied.
  const text = `${stream} is deleted now. If this restore is killed, get it back with:\n  ${command}\n`;
  process.stderr.write(`${process.stderr.isTTY ? "\r\x1b[K" : ""}${terminalText(text)}`);
}

function foundText({ restore, files, state, running }: FoundNote): string {
  const { stream, since, before, command, note } = restore;
  if (restore.merge)
    return `relight: an undo or merge of "${stream}" began at ${since} and did not end\n   hint: finish it: ${command}\n`;
  const how = running ? "was killed or failed, or still runs elsewhere" : "was killed or failed";
  const what = `relight: "${stream}" is ${state}: a restore that ${before ? "replaced" : "made"} it ${how} (begun ${since})\n`;
  const hint = before ? `bring back the earlier stream, ${countText(before.messages, "message")}` : "restore it again";
  return `${what}   hint: ${hint}: ${command}\n         if the stream is right as it is, remove ${note ?? files.join(" ")}\n`;
}
