import { type Dirent, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Command, Option } from "commander";
import { contextNames } from "../../jetstream/connection/nats-context.ts";
import { homeDirectory } from "../../system/home-directory.ts";
import { commandPath, subcommand } from "../command-path.ts";

/** What a shell offers for a word. It finds files and directories itself; words and paths are listed here. */
export interface Candidates {
  readonly kind: "words" | "paths" | "files" | "directories";
  readonly words: readonly (readonly [word: string, description: string])[];
}

type Source = "contexts" | "streams" | "servers" | "snapshots" | "backups" | "directories" | "files" | "nothing";

/** Where values come from, by flag, by argument ("stream restore dir"), or by the value's name in the help. */
const sources: Readonly<Record<string, Source>> = {
  "--context": "contexts",
  "--system-context": "contexts",
  "--account-context": "contexts",
  "--signing-keys": "directories",
  "--backups": "backups",
  "--repository": "directories",
  // These are written ACCOUNT/STREAM.
  "--allow-loss": "nothing",
  "--restore": "nothing",
  "--accept": "nothing",
  "stream restore dir": "backups",
  "account restore dir": "backups",
  backup: "backups",
  in: "backups",
  dir: "directories",
  out: "directories",
  "store-dir": "directories",
  file: "files",
  keyfile: "files",
  plan: "files",
  stream: "streams",
  streams: "streams",
  snapshot: "snapshots",
  "import directories": "backups",
  names: "streams",
  server: "servers",
};

/**
 * Finds the candidates for the last word. `askServer` lists streams or servers, with the connection flags of a command.
 */
export async function candidatesFor(
  program: Command,
  words: readonly string[],
  askServer: (command: Command, what: "streams" | "servers") => Promise<readonly string[]>,
): Promise<Candidates> {
  const place = placeOfWord(program, words);
  if (place.expects === "name") return startingWith(place, subcommandsOf(place.command));
  if (place.expects === "flag") return startingWith(place, flagsOf(place.command));
  const { value } = place;
  if (value?.choices) return startingWith(place, value.choices.map(plain));
  const source = value ? (sources[value.of] ?? sources[value.name]) : undefined;
  switch (source) {
    case "files":
    case "directories":
      return { kind: source, words: [] };
    case "backups": {
      const found = findBackupPaths(place.typed);
      return found ? { kind: "paths", words: found } : { kind: "directories", words: [] };
    }
    case "snapshots":
      // The ids are in the repository, which may be far away.
      return startingWith(place, [["latest", "the latest backup of each stream"]]);
    case "contexts":
      return startingWith(place, contextNames(process.env).map(plain));
    case "streams":
    case "servers":
      return startingWith(place, (await askServer(place.command, source)).map(plain));
    default:
      return { kind: "words", words: [] };
  }
}

const plain = (word: string): readonly [string, string] => [word, ""];

/** Candidates that begin with what was typed. A value may follow its flag, as in `--context=prod`. */
function startingWith({ typed }: WordPlace, all: readonly (readonly [string, string])[]): Candidates {
  const flag = /^--[\w-]+=/.exec(typed)?.[0] ?? "";
  const words = all.map(([word, about]) => [`${flag}${word}`, about] as const);
  return { kind: "words", words: words.filter(([word]) => word.startsWith(typed)) };
}

function subcommandsOf(command: Command): readonly (readonly [string, string])[] {
  const children = command.commands.map((child) => [child.name(), child.summary() || child.description()] as const);
  return command.parent ? children : [...children, ["help", "show help for a command"]];
}

function flagsOf(command: Command): readonly (readonly [string, string])[] {
  const help = command.createHelp();
  return help
    .visibleOptions(command)
    .flatMap(({ short, long, description }) =>
      [long, short].filter((flag) => flag !== undefined).map((flag) => [flag, description] as const),
    );
}

/** A search below one directory looks into this many: somebody waits for the answer. */
const maxDirectories = 100;

/** Files in a stream's directory, and in the older CLI's layout. */
const backupFile = /^(?:backup\.json|stream_.+\.(?:json|tgz))$/;
const archive = /\.(?:tgz|s2)$/;

/**
 * Finds paths that begin with `typed` and are backups, or directories with backups, which end with a slash. The result
 * is empty when `typed` is a backup already, and undefined when there are none, so that all directories can be offered.
 */
export function findBackupPaths(typed: string): readonly (readonly [path: string, about: string])[] | undefined {
  const slash = typed.lastIndexOf("/") + 1;
  const parent = typed.slice(0, slash);
  const name = typed.slice(slash);
  const directory = parent.replace(/^~(?=\/)/, homeDirectory() ?? "~") || ".";
  const entries = entriesOf(directory);
  if (name === "" && entries.some((entry) => backupFile.test(entry.name))) return [];
  const found = entries
    .filter((entry) => entry.name.startsWith(name) && (name !== "" || !entry.name.startsWith(".")))
    .flatMap((entry) => {
      const about = entry.isFile() ? archive.test(entry.name) && "an archive" : contentOf(join(directory, entry.name));
      return about ? [[`${parent}${entry.name}${about === "backups" ? "/" : ""}`, about] as const] : [];
    });
  return found.length > 0 ? found : undefined;
}

function contentOf(directory: string): string | undefined {
  const waiting = [directory];
  for (let looked = 0; looked < maxDirectories && waiting.length > 0; looked++) {
    const next = waiting.shift() ?? "";
    const entries = entriesOf(next);
    if (entries.some((entry) => backupFile.test(entry.name))) return next === directory ? "a backup" : "backups";
    waiting.push(...entries.filter((entry) => entry.isDirectory()).map((entry) => join(next, entry.name)));
  }
  return undefined;
}

function entriesOf(directory: string): readonly Dirent[] {
  try {
    return readdirSync(directory, { withFileTypes: true });
  } catch {
    return [];
  }
}

/** The place of the cursor in a command line, and what it expects. */
interface WordPlace {
  readonly command: Command;
  /** The part of the word that is typed already. */
  readonly typed: string;
  readonly expects: "name" | "flag" | "value";
  /** Undefined when the command takes no more arguments. */
  readonly value?: ExpectedValue;
}

interface ExpectedValue {
  /** Its flag, or its argument as "stream restore dir". */
  readonly of: string;
  /** The value's name in the help: "file". */
  readonly name: string;
  readonly choices?: readonly string[] | undefined;
}

/** Finds the place of the last word, which may be empty. It sets the flags that were typed on their command. */
function placeOfWord(program: Command, words: readonly string[]): WordPlace {
  let command = program;
  let given = 0;
  let open: Option | undefined;
  const optionOf = (flag: string): Option | undefined => {
    for (let one: Command | null = command; one; one = one.parent) {
      const found = one.options.find(({ short, long }) => short === flag || long === flag);
      if (found) return found;
    }
    return undefined;
  };
  const typed = words.at(-1) ?? "";
  for (const word of words.slice(0, -1)) {
    if (word.startsWith("-")) {
      const [flag = "", value] = word.split(/=(.*)/s, 2);
      const option = optionOf(flag);
      open = option?.required && value === undefined ? option : undefined;
      if (option && !open) command.setOptionValue(option.attributeName(), value ?? !option.negate);
    } else if (open) {
      command.setOptionValue(open.attributeName(), word);
      if (!open.variadic) open = undefined;
    } else {
      const child = subcommand(command, word);
      if (child) command = child;
      else given++;
    }
  }
  const inline = typed.includes("=") ? optionOf(typed.replace(/=.*/s, "")) : undefined;
  if (inline?.required) return { command, typed, expects: "value", value: expectedValue(inline) };
  if (typed.startsWith("-")) return { command, typed, expects: "flag" };
  if (open) return { command, typed, expects: "value", value: expectedValue(open) };
  if (command.commands.length > 0) return { command, typed, expects: "name" };
  const argument =
    command.registeredArguments[given] ?? command.registeredArguments.findLast(({ variadic }) => variadic);
  if (!argument) return { command, typed, expects: "value" };
  const name = argument.name();
  const value = { of: `${commandPath(command)} ${name}`, name, choices: argument.argChoices };
  return { command, typed, expects: "value", value };
}

function expectedValue({ long, flags, argChoices }: Option): ExpectedValue {
  return { of: long ?? flags, name: /<([\w-]+)/.exec(flags)?.[1] ?? "", choices: argChoices };
}
