import type { Command } from "commander";
import { asRelightError, ExitCode, RelightError } from "../errors.ts";
import { unfinished } from "../restore/pending/pending-restore.ts";
import type { JsonDocument } from "../results/documents.ts";
import { failureJson } from "../results/summary-json.ts";
import { visibleJson } from "../visible-text.ts";
import { commandPath } from "./command-path.ts";
import { terminalText } from "./output/terminal-text.ts";
import { reportError } from "./report-error.ts";

export interface CommandSettings {
  /** Whether a failure also ends stdout with a JSON summary. Default: the flag `--json`. */
  readonly json?: boolean;
  /** Checks the flags before anything else is done. Throws USAGE. */
  readonly validate?: () => void;
  /** The command only prints, so it ends when nobody reads its output. Other commands finish their work. */
  readonly endsWithReader?: boolean;
  /** What SIGHUP does in a command that has no terminal to lose; default: it ends the command like Ctrl-C. */
  readonly onHangUp?: () => void;
  /** The message at the first Ctrl-C. */
  readonly stopping?: string;
}

/** SIGHUP comes when the terminal is closed. */
const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** The command that runs, or ran last: `main` needs its exit code, and whether it may end with its reader. */
export const lastCommand: { exitCode: ExitCode; endsWithReader: boolean } = {
  exitCode: ExitCode.ok,
  endsWithReader: true,
};

/** Writes a JSON document to stdout, on a line of its own. */
export function printJson(document: JsonDocument): void {
  process.stdout.write(`${visibleJson(document)}\n`);
}

/**
 * Runs the work of a command, which returns the exit code. Errors are reported. Ctrl-C aborts the signal; the second
 * one ends the process at once.
 */
export async function runCommand(
  command: Command,
  settings: CommandSettings,
  work: (context: { readonly signal: AbortSignal }) => Promise<ExitCode>,
): Promise<void> {
  const { json = command.optsWithGlobals<{ json?: boolean }>().json ?? false, stopping = "stopping and cleaning up" } =
    settings;
  const name = commandPath(command);
  lastCommand.endsWithReader = settings.endsWithReader ?? false;
  const controller = new AbortController();
  const interrupt = (): void => {
    const error = new RelightError("CANCELLED", "cancelled");
    if (controller.signal.aborted) {
      if (json) printJson(failureJson(name, error));
      process.exit(ExitCode.cancelled);
    }
    const names = [...unfinished].map(({ stream }) => `"${stream}"`).join(", ");
    const missing = names && `, without ${names}`;
    // Else nobody is there to press it, as when systemd stops a service.
    const again = process.stderr.isTTY ? `; press Ctrl-C again to leave at once${missing}` : "";
    process.stderr.write(terminalText(`\nrelight: ${stopping}${again}\n`));
    controller.abort(error);
  };
  const actions = stopSignals.map((signal) => {
    return [signal, (signal === "SIGHUP" && settings.onHangUp) || interrupt] as const;
  });
  for (const [signal, action] of actions) process.on(signal, action);
  try {
    settings.validate?.();
    lastCommand.exitCode = await work({ signal: controller.signal });
  } catch (thrown) {
    const known = asRelightError(thrown);
    // Cancelling closes connections, so a request that still waits may fail first, with an error of its own.
    const followsCancel = !(thrown instanceof RelightError) || known.exitCode === ExitCode.unreachable;
    const error =
      controller.signal.aborted && followsCancel
        ? new RelightError("CANCELLED", "cancelled", { cause: thrown })
        : known;
    if (json) printJson(failureJson(name, error));
    lastCommand.exitCode = reportError(error);
  } finally {
    for (const [signal, action] of actions) process.off(signal, action);
  }
}
