import type { ExitCode } from "../../errors.ts";
import type { ProgressLine, ProgressState } from "./progress-line.ts";

/**
 * How a command shows its work. `performCommand` calls either the functions for text or those for JSON, so none of
 * them asks for `--json`. Each one prints, and may return a promise.
 */
export interface Renderer<Result, Event = never> {
  /** Without `--json`, an event for which this gives a state only moves the progress line. */
  progressOf?(event: Event): ProgressState | undefined;
  eventText?(event: Event, screen: Screen): unknown;
  eventJson?(event: Event): unknown;
  text?(result: Result): unknown;
  json?(result: Result, exitCode: ExitCode): unknown;
  /** Follows the text and the JSON alike, so it writes only to stderr. */
  remarks?(result: Result): unknown;
}

export interface Screen {
  /**
   * The command's progress on stderr. The first call begins it, and says whether several streams share the line. It
   * makes way for each event and for the result.
   */
  readonly showProgress: (options?: { readonly concurrent?: boolean }) => ProgressLine;
}
