import type { Option } from "commander";
import { flagOption } from "./flag-option.ts";

/** `--json`. `help` says what the command prints. */
export const jsonOption = (help?: string): Option => flagOption("json", help);

/** `--json` of a command that prints its results as they come. */
export const jsonLinesOption = (): Option => jsonOption("print JSON lines, ending with a summary");

export const progressOption = (help?: string): Option => flagOption("noProgress", help);

/** `help` says what the command tells instead of doing it. */
export const dryRunOption = (help?: string): Option => flagOption("dryRun", help);

export const yesOption = (help?: string): Option => flagOption("yes", help);
