import type { Command } from "commander";
import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { currentDate } from "../system/context.ts";
import { type LoggedRequest, listenToRequests } from "../system/request-log.ts";
import { commandPath } from "./command-path.ts";
import { setDetailLevel } from "./output/detail-level.ts";
import { holdText, releaseText, terminalText } from "./output/print-text.ts";

/** Carries out `--verbose` and `--quiet`. Disposing of it ends both, and prints the text that is still held. */
export class Verbosity implements Disposable {
  #listening: Disposable | undefined;

  /** Throws USAGE. */
  set(command: Command): void {
    const { verbose, quiet } = command.optsWithGlobals<{ verbose?: boolean; quiet?: boolean }>();
    if (quiet && runsUntilStopped(command)) {
      throw new RelightError("USAGE", `${Flag.quiet} is not supported by long-running commands`, {
        hint: `Remove ${Flag.quiet}.`,
      });
    }
    if (quiet) holdText();
    setDetailLevel(verbose ? "full" : "brief");
    if (verbose) this.#listening = listenToRequests(printRequest);
  }

  [Symbol.dispose](): void {
    this.#listening?.[Symbol.dispose]();
    releaseText();
  }
}

function runsUntilStopped(command: Command): boolean {
  const { follow, check } = command.opts<{ follow?: boolean; check?: boolean }>();
  return follow === true || (["agent", "web", "cluster watch"].includes(commandPath(command)) && !check);
}

function printRequest({ peer, request, outcome, ms }: LoggedRequest): void {
  const time = currentDate().toISOString().slice(11, -1);
  process.stderr.write(terminalText(`${time} ${ms.toFixed(1).padStart(7)} ms  ${peer}  ${request}: ${outcome}\n`));
}
