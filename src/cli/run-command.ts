import type { Command } from "commander";
import type { ClusterSession } from "../cluster/apply/cluster-session.ts";
import { asRelightError, ExitCode, hintOf, isRelightError, RelightError } from "../errors.ts";
import type { Session } from "../jetstream/session.ts";
import { persistDataKeys } from "../repository/packs/data-key-cache.ts";
import { unfinished } from "../restore/journal/pending/pending-restore.ts";
import type { PendingRestores, PendingRestoresOptions } from "../restore/journal/pending/pending-restores.ts";
import { failureJson } from "../results/summary-json.ts";
import { cacheDirectory } from "../system/cache-directory.ts";
import { systemClock } from "../system/clock.ts";
import type { ResourceStack } from "../system/resource-stack.ts";
import { didYouMean } from "../text/nearest-name.ts";
import { auditCommand } from "./audit-command.ts";
import { commandPath } from "./command-path.ts";
import type { StreamsToRestore } from "./open-account.ts";
import { connectionFlags } from "./options/connection-options.ts";
import { whereaboutsInShell } from "./options/hint-args.ts";
import { printMoments } from "./options/moments.ts";
import { checkSiteFlags, usesSite } from "./options/site-options.ts";
import { isHoldingText, printJson, releaseText, reportError, terminalText } from "./output/print-text.ts";
import { ProgressLine } from "./output/progress-line.ts";
import { noteWhereabouts, suggest } from "./output/suggest.ts";

export interface CommandSettings {
  /** Whether a failure also ends stdout with a JSON summary. Default: the flag `--json`. */
  readonly json?: boolean;
  /** Checks the flags before anything else is done. Throws USAGE. */
  readonly validate?: () => void;
  /** The command only prints, so it ends when nobody reads its output. Other commands finish their work. */
  readonly endsWithReader?: boolean;
  /** It reads every snapshot, and may cache their data keys. Never set it on a command that verifies the repository. */
  readonly cachesDataKeys?: boolean;
  /** What SIGHUP does in a command that has no terminal to lose; default: it ends the command like Ctrl-C. */
  readonly onHangUp?: () => void;
  /** The command says itself how its times were understood. */
  readonly printsMoments?: boolean;
  /** The message at the first Ctrl-C. */
  readonly stopping?: string;
  /** When it is stopped, it still writes to a store, but not for long. The process then waits for no further request. */
  readonly storesAtStop?: boolean;
}

/** SIGHUP comes when the terminal is closed. */
const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** The command that runs, or ran last: `main` needs its exit code, and whether it may end with its reader. */
export const lastCommand: { exitCode: ExitCode; endsWithReader: boolean } = {
  exitCode: ExitCode.ok,
  endsWithReader: true,
};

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
  const { storesAtStop } = settings;
  const name = commandPath(command);
  lastCommand.endsWithReader = settings.endsWithReader ?? false;
  noteWhereabouts(whereaboutsInShell(command));
  const controller = new AbortController();
  const interrupt = (): void => {
    releaseText();
    const error = new RelightError("CANCELLED", "cancelled");
    if (controller.signal.aborted) {
      if (json) printJson(failureJson(name, error));
      process.exit(ExitCode.cancelled);
    }
    const names = [...unfinished].map(({ stream }) => `"${stream}"`).join(", ");
    const missing = names && ` and leave ${names} unfinished`;
    // Else nobody is there to press it, as when systemd stops a service.
    const again = process.stderr.isTTY ? `; press Ctrl-C again to exit immediately${missing}` : "";
    process.stderr.write(terminalText(`\nrelight: ${stopping}${again}\n`));
    controller.abort(error);
  };
  const actions = stopSignals.map((signal) => {
    return [signal, (signal === "SIGHUP" && settings.onHangUp) || interrupt] as const;
  });
  for (const [signal, action] of actions) process.on(signal, action);
  try {
    using _dataKeys = settings.cachesDataKeys ? persistDataKeys(cacheDirectory(process.env)) : undefined;
    settings.validate?.();
    if (!settings.printsMoments) printMoments();
    lastCommand.exitCode = await auditCommand(name, () => work({ signal: controller.signal }));
  } catch (thrown) {
    const known = asRelightError(thrown);
    // Cancelling closes connections, so a request that still waits may fail first, with an error of its own.
    const isUnreachable = known.exitCode === ExitCode.unreachable && !(storesAtStop && known.code === "STORE_FAILED");
    const followsCancel = !(thrown instanceof RelightError) || isUnreachable;
    const error =
      controller.signal.aborted && followsCancel
        ? new RelightError("CANCELLED", "cancelled", { cause: thrown })
        : known;
    if (json) {
      const failure = failureJson(name, error);
      printJson({ ...failure, error: { ...failure.error, hint: suggest(hintOf(error)) } });
    }
    lastCommand.exitCode = reportError(error);
  } finally {
    for (const [signal, action] of actions) process.off(signal, action);
    if (storesAtStop && controller.signal.aborted) systemClock.after(500, leave, { inBackground: true });
  }
}

/** Ends the process when its output has left. */
function leave(): void {
  process.stdout.write("", () => process.stderr.write("", () => process.exit(lastCommand.exitCode)));
}

/** The flags of a command that shows its progress. */
export interface ProgressFlags {
  readonly progress: boolean;
  readonly json?: boolean;
}

/** The flags of a command that changes something. */
export interface DryRunFlags {
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

/** Whether progress may be redrawn on a terminal. With --json it never is. */
export const redraws = ({ progress, json }: ProgressFlags): boolean => progress && !json;

/** The progress on stderr. `concurrent`: several streams share the line. */
export const showProgress = (flags: ProgressFlags, { concurrent = false } = {}): ProgressLine =>
  new ProgressLine(isHoldingText() ? { write: () => {} } : process.stderr, { progress: redraws(flags), concurrent });

/** Connects as those flags say. The NATS client is loaded only now: it is half of the program. */
export async function connectCluster(
  command: Command,
  signal: AbortSignal,
  told?: readonly string[],
): Promise<ClusterSession> {
  const { openClusterSession } = await import("./open-session.ts");
  return await openClusterSession(command, signal, told);
}

/** What a command can use while it runs. */
export interface SessionContext {
  readonly command: Command;
  readonly session: Session;
  /** Aborted by Ctrl-C and SIGTERM. */
  readonly signal: AbortSignal;
  /** Streams that killed restores have not brought back. They were reported already. */
  readonly pending: PendingRestores;
}

interface SessionRequest {
  /** Where a restore records what it still has to bring back. */
  readonly pending?: PendingRestoresOptions | undefined;
  /** With the flags of a site, the session is that of these streams' account. */
  readonly restores?: (() => Promise<StreamsToRestore>) | undefined;
}

/** Connects as the command's flags say, and does the work. `use` keeps the session open. */
export async function withSession<Result>(
  { command, signal, use }: Pick<SessionContext, "command" | "signal"> & { readonly use: ResourceStack["use"] },
  request: SessionRequest,
  work: (context: SessionContext) => Promise<Result>,
): Promise<Result> {
  // Loaded here, as the NATS client is half of the program, and commands without a server do not need it.
  const { noteRestorePermission, openSessionFromFlags } = await import("./open-session.ts");
  const { systemLoginFromFlags } = await import("./logins-of.ts");
  const { reportPending } = await import("./report-pending.ts");
  checkSiteFlags(command);
  const streams = usesSite(command) ? await request.restores?.() : undefined;
  const session = use(
    streams
      ? await (await import("./open-account.ts")).openAccountOf(command, streams, signal)
      : await openSessionFromFlags(connectionFlags(command), signal, systemLoginFromFlags(command)),
  );
  noteRestorePermission(session);
  const pending = await reportPending(session.api, request.pending);
  return await work({ command, session, signal, pending }).catch(async (error: unknown) => {
    throw await withNearestStream(session, command, error);
  });
}

/** Adds "did you mean" if the server does not know the stream that was typed. */
async function withNearestStream({ api }: Session, command: Command, error: unknown): Promise<unknown> {
  const [typed = ""] = command.args;
  if (!isRelightError(error, "STREAM_NOT_FOUND") || !String(error.context.subject).endsWith(`.${typed}`)) return error;
  const { streams = [] } = (await api.streams().catch(() => undefined)) ?? {};
  const meant = didYouMean(
    typed,
    streams.map(({ config }) => ({ stream: config.name })),
  );
  return new RelightError(error.code, error.message + meant, { context: error.context, cause: error });
}
