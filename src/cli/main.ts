import { existsSync, writeSync } from "node:fs";
import { type Command, CommanderError } from "commander";
import { asRelightError, ExitCode, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { AccountNames } from "../jetstream/accounts/account-names.ts";
import { identifyAsRelight } from "../jetstream/client-language.ts";
import { pendingRestoresText, unfinished } from "../restore/journal/pending/pending-restore.ts";
import { failureJson } from "../results/summary-json.ts";
import { buildProgram, everyCommand } from "./build-program.ts";
import { commandPath, subcommand } from "./command-path.ts";
import { askedHelp, correctCommand } from "./correction/correct-command.ts";
import { isMovedFlag } from "./correction/habits.ts";
import { namesCopy } from "./options/configured-options.ts";
import { forgetMoments } from "./options/moments.ts";
import { foundConfiguration, preferOwnToMissing } from "./options/own-configuration.ts";
import { noteTypedSigns } from "./options/site-choice.ts";
import { recordTypedOptions } from "./options/typed-options.ts";
import { firstPageFormat } from "./output/help-format.ts";
import {
  dropHeldText,
  forgetWarnings,
  printJson,
  printMessage,
  releaseText,
  reportError,
  terminalText,
} from "./output/print-text.ts";
import { settingsLine } from "./output/settings-line.ts";
import { showNames } from "./output/shown-names.ts";
import { watchStdout } from "./output/watch-stdout.ts";
import { lastCommand } from "./run-command.ts";
import { Verbosity } from "./verbosity.ts";

/** Runs the command line; returns the exit code. */
export async function main(args: readonly string[]): Promise<ExitCode> {
  lastCommand.endsWithReader = true;
  const isOutputComplete = watchOutput();
  const exitCode = await runCommandLine(args);
  return (await isOutputComplete()) ? exitCode : exitCode || ExitCode.failed;
}

async function runCommandLine(args: readonly string[]): Promise<ExitCode> {
  identifyAsRelight();
  preferOwnToMissing();
  lastCommand.exitCode = ExitCode.ok;
  process.on("exit", reportUnfinished);
  const program = buildProgram(args.includes("--help") || args.includes("-h") ? undefined : args[0]);
  const helped = askedHelp(program, args);
  if (helped) {
    const { commandHelp } = await import("./output/command-help.ts");
    const command = helped.reduce((parent, name) => subcommand(parent, name) ?? parent, program);
    process.stdout.write(commandHelp(command, args.includes(Flag.all), process.stdout.columns || 80));
    return ExitCode.ok;
  }
  if (args.length === 2 && args.includes(Flag.all) && args.some((word) => ["help", "--help", "-h"].includes(word))) {
    program.outputHelp();
    return ExitCode.ok;
  }
  program.configureHelp(firstPageFormat);
  if (args[0] === "__complete") {
    const { complete } = await import("./completion/complete.ts");
    await complete(program, args.slice(1));
    // Do not wait for a server that does not answer.
    process.exit(ExitCode.ok);
  }
  let parserMessage = "";
  const writeErr = (text: string): void => {
    parserMessage += text;
  };
  for (const command of everyCommand(program)) command.exitOverride().configureOutput({ writeErr });
  recordTypedOptions(everyCommand(program));
  using loudness = new Verbosity();
  program.hook("preAction", (_program, command) => {
    loudness.set(command);
    return useConfiguration(command);
  });
  forgetMoments();
  forgetWarnings();
  showNames(AccountNames.none);
  try {
    await program.parseAsync([...args], { from: "user" });
    if (lastCommand.exitCode === ExitCode.ok) dropHeldText();
    return lastCommand.exitCode;
  } catch (error) {
    if (!(error instanceof CommanderError)) return reportError(asRelightError(error));
    if (error.exitCode === 0) return ExitCode.ok;
    // Without its value, a misspelled flag is close enough to a known one for a suggestion.
    const [, flag, value = ""] = /unknown option '(--[^=]+)(=.*)'/s.exec(error.message) ?? [];
    if (flag && !isMovedFlag(flag))
      return runCommandLine(args.map((word) => (word === `${flag}${value}` ? flag : word)));
    const corrected = correctCommand(args, error);
    if (corrected) reportError(corrected);
    else process.stderr.write(terminalText(parserMessage));
    if (args.includes(Flag.json) || args.includes("-j")) {
      printJson(failureJson(namedCommand(program, args), corrected ?? usageError(error)));
    }
    return ExitCode.usage;
  }
}

/** Completes the command's flags from the agent's file, and says so. */
async function useConfiguration(command: Command): Promise<void> {
  noteTypedSigns(command);
  const { json, agentConfig: named = process.env.RELIGHT_CONFIG } = command.optsWithGlobals<{
    json?: boolean;
    agentConfig?: string;
  }>();
  try {
    if (command.getOptionValue("config"))
      await (await import("./options/one-stream-options.ts")).refuseAgentFile(command);
    const path = named ?? foundConfiguration();
    if (namesCopy(command) && (!path || !existsSync(path))) {
      throw new RelightError(
        "USAGE",
        `cannot select a copy by name: no configuration file found${path ? ` at ${path}` : ""}`,
        {
          hint: `Pass ${Flag.agentConfig} <file>, or specify the copy's location with ${Flag.repository} or ${Flag.toRepository}.`,
        },
      );
    }
    if (!path || /^(?:setup|agent)\b/.test(commandPath(command))) return;
    const { meansOwnFile, takeFromConfiguration } = await import("./options/take-from-configuration.ts");
    await (await import("./options/named-copies.ts")).refuseNameAsPath(command, path);
    if (!named && !(await meansOwnFile(command, path))) return;
    const used = await takeFromConfiguration(command, path, { isNamed: Boolean(named) });
    if (used && !json) printMessage(`${settingsLine(path, used)}\n`);
  } catch (error) {
    if (json) printJson(failureJson(commandPath(command), asRelightError(error)));
    throw error;
  }
}

/** A command that only prints ends when its output is closed or fails. Others finish their work, such as a restore. */
function watchOutput(): () => Promise<boolean> {
  process.stderr.on("error", () => {});
  return watchStdout({
    onClosed: () => {
      if (lastCommand.endsWithReader) process.exit(ExitCode.ok);
    },
    onFailure: (error) => {
      releaseText();
      reportError(error);
      if (lastCommand.endsWithReader) process.exit(error.exitCode);
      printMessage("This error does not stop the command or undo its changes.\n");
    },
  });
}

/** Names the streams that were deleted and are not back yet, however the process ends. */
function reportUnfinished(): void {
  if (unfinished.size === 0) return;
  try {
    writeSync(process.stderr.fd, terminalText(pendingRestoresText(unfinished)));
  } catch {
    // The notes are on disk as well.
  }
}

function usageError(error: CommanderError): RelightError {
  return new RelightError("USAGE", error.message.replace(/^error: /, ""), { cause: error });
}

/** The command that the arguments name, as summaries do: "stream backup". */
function namedCommand(program: Command, args: readonly string[]): string {
  const names: string[] = [];
  let command = program;
  for (const word of args) {
    const child = subcommand(command, word);
    if (!child) continue;
    names.push(child.name());
    command = child;
  }
  return names.join(" ");
}
