import type { Command } from "commander";
import type { ExitCode } from "../errors.ts";
import type { Session } from "../jetstream/session.ts";
import type { PendingRestores, PendingRestoresOptions } from "../restore/pending/pending-restores.ts";
import { connectionFlags } from "./options/connection-options.ts";
import { type CommandSettings, runCommand } from "./run-command.ts";

/** What a command can use while it runs. */
export interface SessionContext {
  readonly command: Command;
  readonly session: Session;
  /** Aborted by Ctrl-C and SIGTERM. */
  readonly signal: AbortSignal;
  /** Streams that killed restores have not brought back. They were reported already. */
  readonly pending: PendingRestores;
}

export interface SessionSettings extends CommandSettings {
  /** Where a restore records what it still has to bring back. */
  readonly pending?: PendingRestoresOptions | undefined;
}

/** Connects as the command's flags say, then does the work as {@link runCommand}. */
export async function runWithSession(
  command: Command,
  settings: SessionSettings,
  work: (context: SessionContext) => Promise<ExitCode>,
): Promise<void> {
  await runCommand(command, settings, async ({ signal }) => {
    // Loaded here, as the NATS client is half of the program, and commands without a server do not need it.
    const { openSession } = await import("./open-session.ts");
    const { reportPending } = await import("./report-pending.ts");
    await using session = await openSession(connectionFlags(command), signal);
    const pending = await reportPending(session.api, settings.pending);
    // Awaited here: the session is closed when this returns.
    return await work({ command, session, signal, pending });
  });
}
