import { Option } from "commander";

/** `--json`. `help` says what the command prints. */
export const jsonOption = (help = "one JSON document on stdout"): Option => new Option("--json", help);

/** `--json` of a command that prints its results as they come. */
export const jsonLinesOption = (): Option => jsonOption("JSON lines on stdout, the last one a summary");

/** `--json` of a command that has `-j` in the `nats` CLI too. */
export const shortJsonOption = (): Option => new Option("-j, --json", jsonOption().description);

export const progressOption = (help = "log lines instead of a progress bar"): Option =>
  new Option("--no-progress", help);

/** `help` says what the command tells instead of doing it. */
export const dryRunOption = (help: string): Option => new Option("--dry-run", help);

export const yesOption = (help = "do not ask"): Option => new Option("--yes", help);
