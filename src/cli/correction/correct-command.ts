import { type Command, CommanderError } from "commander";
import { RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { buildProgram, everyCommand } from "../build-program.ts";
import { commandPath, subcommand } from "../command-path.ts";
import { isBackupDirectory, looksLikePath, repositoryArguments } from "../options/backup-kind.ts";
import { isSnapshotName } from "../options/moments.ts";
import { commandHabits, flagHabits, movedFlags, natsCommands } from "./habits.ts";

/** The parts of a command line. */
interface ParsedLine {
  /** The command and its arguments. */
  readonly words: readonly string[];
  /** Each flag with its values. */
  readonly flags: readonly (readonly string[])[];
  /** Everything from the first unknown flag on: the words after it may be its values. */
  readonly rest: readonly string[];
}

/**
 * Explains a command line that is wrong because of a habit from another tool: the error's hint is the command that was
 * meant. Returns undefined when no habit fits.
 */
export function correctCommand(args: readonly string[], error: CommanderError): RelightError | undefined {
  // The value of a flag is wrong whatever the command is.
  if (error.message.startsWith("error: option ") && error.code === "commander.invalidArgument") return undefined;
  const program = buildProgram();
  const typed = parseLine(program, args);
  const { words, why } =
    correctByFlag(typed) ?? correctByBackupKind(program, typed) ?? correctWords(program, typed.words);
  const { command, rest } = findCommand(program, words);
  const ofNats = words[0] === "nats";
  // Whoever names a repository does not mean a command for directories.
  if (namesRepository(typed) && !command.options.some(({ short }) => short === "-r")) return undefined;
  const flags = [
    ...(ofNats ? typed.flags : typed.flags.flatMap((flag) => correctFlag(command, flag, typed))),
    typed.rest,
  ].flat();
  // When the command stays the same, the line may be wrong for a reason that the error names already.
  const changed = words.join(" ") !== canonical(program, typed.words).join(" ");
  if (!changed && refusal([...words, ...flags]) !== undefined) return undefined;
  const missing = ofNats ? [] : command.registeredArguments.slice(rest.length);
  const placeholders = missing.filter(({ required }) => required).map((argument) => `<${argument.name()}>`);
  const [first = ""] = error.message.replace(/^error: /, "").split("\n");
  const corrected = [shellCommand`${{ typed: words }}`, ...placeholders, shellCommand`${{ typed: flags }}`]
    .filter(Boolean)
    .join(" ");
  const hint = `Run: ${ofNats ? "" : "relight "}${corrected}`;
  return new RelightError("USAGE", why ?? first, { cause: error, hint });
}

/** The arguments that show the help which is asked for: `help stream`, `backup --help`. Undefined when none is. */
export function askedHelp(program: Command, args: readonly string[]): readonly string[] | undefined {
  const [first, ...others] = args;
  // After "--", a stream may be named so.
  const flags = args.includes("--") ? args.slice(0, args.indexOf("--")) : args;
  const asked = first === "help" ? others : flags.some((word) => word === "--help" || word === "-h") && args;
  if (!asked) return undefined;
  const { path } = findCommand(program, correctWords(program, parseLine(program, asked).words).words);
  return path.length > 0 ? [...path, "--help"] : undefined;
}

function parseLine(program: Command, args: readonly string[]): ParsedLine {
  const options = everyCommand(program).flatMap((command) => command.options);
  const habits = flagHabits.flatMap(([, typed]) => typed.split("|"));
  const words: string[] = [];
  const flags: string[][] = [];
  for (let index = 0; index < args.length; index++) {
    const word = args[index] ?? "";
    if (!word.startsWith("-") || word === "-") {
      words.push(word);
      continue;
    }
    const [name = ""] = word.split("=");
    const same = options.filter((option) => option.short === name || option.long === name);
    if (same.length === 0 && !habits.includes(name) && !habits.includes(`${name}=`)) {
      return { words, flags, rest: args.slice(index) };
    }
    // When only some commands take a value after this flag, it is a switch, as in the `nats` CLI.
    const valued = same.length > 0 ? same.every((option) => option.required) : habits.includes(`${name}=`);
    const flag = [word];
    const follows = (): boolean => index + 1 < args.length && !args[index + 1]?.startsWith("-");
    if (valued && word === name && follows()) flag.push(args[++index] ?? "");
    while (same.some((option) => option.variadic) && follows()) flag.push(args[++index] ?? "");
    flags.push(flag);
  }
  return { words, flags, rest: [] };
}

/** The command that has a flag which was typed on another one. */
function correctByFlag({ words, flags }: ParsedLine): { words: readonly string[]; why: string } | undefined {
  const names = flags.map(([flag = ""]) => flag.split("=")[0]);
  const row = movedFlags.find(
    ([command, moved]) => words.join(" ") === command && moved.split("|").some((name) => names.includes(name)),
  );
  return row && { words: [row[2]], why: row[3] };
}

const namesRepository = ({ flags }: ParsedLine): boolean =>
  flags.some(([flag = ""]) => /^(?:-r|--repo|--repository)(?:=|$)/.test(flag));

/** Switches between the restore commands for a repository and for a backup directory. */
function correctByBackupKind(
  program: Command,
  typed: ParsedLine,
): { words: readonly string[]; why: string } | undefined {
  const words = canonical(program, typed.words);
  const [first = "", second = "", third = "latest"] = words;
  if (!namesRepository(typed)) {
    if (!match("restore STREAM", words) || words.length > 2 || !isBackupDirectory(second)) return undefined;
    return { words: ["stream", "restore", second], why: `${second} is a backup directory` };
  }
  if (!match("stream|account restore", words) || words.length > 3 || looksLikePath(third)) return undefined;
  const why = `${first} restore reads a backup directory, not a repository`;
  return { words: ["restore", ...repositoryArguments(first, third)], why };
}

function correctWords(
  program: Command,
  typed: readonly string[],
): { words: readonly string[]; why?: string | undefined } {
  let words = canonical(program, typed);
  let why: string | undefined;
  if (natsCommands.some((pattern) => match(pattern, words))) return { words: ["nats", ...typed] };
  // A replacement may need another one. The bound stops a table whose rows form a circle.
  for (let step = 0; step < commandHabits.length && !isCommand(program, words); step++) {
    const row = commandHabits.find(([pattern]) => match(pattern, words));
    if (!row) break;
    words = replace(row, words);
    why = row[2] ?? why;
  }
  // A correction that is wrong itself hides what the error says.
  const isWrong = ["commander.invalidArgument", "commander.excessArguments"].includes(refusal(words) ?? "");
  return isWrong ? { words: canonical(program, typed) } : { words, why };
}

/** Whether a command takes these words, or they are its name alone. Then they are no habit. */
function isCommand(program: Command, words: readonly string[]): boolean {
  const refused = refusal(words);
  if (refused === undefined) return true;
  return refused === "commander.missingArgument" && findCommand(program, words).rest.length === 0;
}

/** The words, with command names in place of aliases. */
function canonical(program: Command, words: readonly string[]): readonly string[] {
  const { path, rest } = findCommand(program, words);
  return [...path, ...rest];
}

function findCommand(program: Command, words: readonly string[]) {
  const path: string[] = [];
  let command = program;
  for (const word of words) {
    const child = subcommand(command, word);
    if (!child) break;
    path.push(child.name());
    command = child;
  }
  return { command, path, rest: words.slice(path.length) };
}

/** For words that begin like the pattern: which of its alternatives each one is. Undefined for others. */
function match(pattern: string, words: readonly string[]): readonly number[] | undefined {
  const places = pattern.split(" ").map((part, index) => {
    const word = words[index];
    // A replacement may contain a flag.
    if (word === undefined || word.startsWith("-")) return -1;
    if ((part === "NAME" || part === "STREAM") && /\s/.test(word)) return -1;
    if (part === "STREAM") return looksLikePath(word) || isSnapshotName(word) ? -1 : 0;
    if (part === "PATH" || part === "NAME") return looksLikePath(word) === (part === "PATH") ? 0 : -1;
    return /^[A-Z]+$/.test(part) ? 0 : part.split("|").indexOf(word);
  });
  return places.includes(-1) ? undefined : places;
}

function replace([pattern, meant]: readonly [string, string, string?], words: readonly string[]): readonly string[] {
  const parts = pattern.split(" ");
  const place = Math.max(...(match(pattern, words) ?? []));
  const made = meant.split(" ").map((part) => {
    const argument = parts.indexOf(part);
    if (/^[A-Z]+$/.test(part)) return words[argument] ?? part;
    const alternatives = part.split("|");
    return alternatives[alternatives.length > 1 ? place : 0] ?? part;
  });
  return [...made, ...words.slice(parts.length)];
}

/** The flag that has the same effect in this command. */
function correctFlag(command: Command, flag: readonly string[], { flags }: ParsedLine): readonly (readonly string[])[] {
  const path = commandPath(command);
  const forms = [path, ...flags.map(([other]) => `${path} ${other}`)];
  const [name = ""] = (flag[0] ?? "").split("=");
  const row = flagHabits.find(
    ([commands, typed]) =>
      (commands === "" || commands.split("|").some((one) => forms.includes(one))) &&
      typed.split("|").some((one) => one.replace("=", "") === name),
  );
  if (!row) return [flag];
  const known = command.options.some((option) => option.short === name || option.long === name);
  if (known && row[0] === "") return [flag];
  return row[2] === "" ? [] : [row[2].split(" ")];
}

/** Ends the parsing of a line that is right, in place of the command's work. */
const accepted = new Error("accepted");

/** Parses a command line without running it. Returns the code of commander's error, if there is one. */
function refusal(args: readonly string[]): string | undefined {
  const program = buildProgram();
  for (const command of everyCommand(program)) {
    command.exitOverride().configureOutput({ writeErr: () => {} });
  }
  program.hook("preAction", () => {
    throw accepted;
  });
  try {
    program.parse([...args], { from: "user" });
    return undefined;
  } catch (error) {
    if (error === accepted) return undefined;
    return error instanceof CommanderError ? error.code : "";
  }
}
