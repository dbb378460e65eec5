import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Duplex } from "node:stream";
import { fileURLToPath, pathToFileURL } from "node:url";
import { serverCache } from "../../src/drill/servers/server-cache.ts";
import { runInSharedProcess } from "./shared-commands.ts";
import { canShareCommands, serveCommands, sharedRelightFunction } from "./shared-shell.ts";
import { isLong } from "./tested-versions.ts";

/** The result of a command. */
export interface RelightRun {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A process of the command line that ignores the user's environment and contexts. */
export interface RelightProcess {
  readonly child: ChildProcess;
  readonly ended: Promise<RelightRun>;
}

/** The built program, as users run it. */
export const builtRelight = fileURLToPath(new URL("../../bin/relight.js", import.meta.url));
const fromSource = fileURLToPath(new URL("relight-from-source.ts", import.meta.url));
/** `npm test` has just built the program. It takes a third less processor time than the sources. */
const isBuilt = (): boolean => process.env.RELIGHT_IS_BUILT === "1";
const relightEntry = (): string => (isBuilt() ? builtRelight : fromSource);

/** Commands that start servers find those of the tests, although they have another home directory. */
const cache = dirname(await serverCache(process.env));

const quiet = "--disable-warning=ExperimentalWarning";

/** The path of the one file, which `npm run test:full -- --binary` tests in place of the scripts. */
export const testedBinary = process.env.RELIGHT_TEST_BINARY;

const sharesProcesses = !isLong && testedBinary === undefined;
const mainModule = (): URL =>
  new URL(isBuilt() ? "../../dist/program/main.js" : "../../src/cli/main.ts", import.meta.url);

/** The program and its first arguments, for tests that start `relight` themselves. `entry` may be another version. */
export const relightCommand = (entry = relightEntry()): readonly [program: string, ...args: string[]] =>
  testedBinary !== undefined && [builtRelight, fromSource].includes(entry)
    ? [testedBinary]
    : [process.execPath, quiet, entry];

/** Starts `relight` with arguments. `home` is a temporary directory, so that only contexts in there are found. */
export function startRelight(
  home: string,
  args: readonly string[],
  entry = relightEntry(),
  variables: Readonly<Record<string, string>> = {},
  directory?: string,
): RelightProcess {
  const [program, ...first] = relightCommand(entry);
  noteCommand(args);
  return start(home, program, [...first, ...args], variables, directory);
}

/** `relightCommand` as words of a shell. */
export const relightInShell = (entry?: string): string =>
  relightCommand(entry)
    .map((word) => `'${word.replaceAll("'", "'\\''")}'`)
    .join(" ");

/**
 * Runs a command line in `/bin/sh`, as somebody does who pastes it. `home` is also its working directory. Its commands
 * share processes like those of `runRelight`.
 */
export function pasteIntoShell(
  home: string,
  line: string,
  variables: Readonly<Record<string, string>>,
): Promise<RelightRun> {
  const isShared = sharesProcesses && canShareCommands(line, variables);
  const relight = isShared ? sharedRelightFunction(relightInShell()) : `relight() { ${relightInShell()} "$@"; }`;
  const args = ["-c", `${relight}; cd "$HOME"\n${line}`];
  const { child, ended } = start(home, "/bin/sh", args, variables, undefined, isShared ? ["pipe"] : []);
  if (isShared) serveCommands(child.stdio[3] as Duplex, (order) => runInSharedProcess(mainModule(), order));
  return ended;
}

function environment(home: string): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(
    ([name]) => !/^(NATS_|RELIGHT_CONFIG|NODE_TEST|XDG_|HOME$)/.test(name),
  );
  return { ...Object.fromEntries(kept), RELIGHT_CACHE: cache, HOME: home, XDG_CONFIG_HOME: home };
}

function start(
  home: string,
  program: string,
  args: readonly string[],
  variables = {},
  directory?: string,
  extraPipes: readonly "pipe"[] = [],
): RelightProcess {
  const child = spawn(program, args, {
    cwd: directory,
    env: { ...environment(home), ...variables },
    stdio: ["ignore", "pipe", "pipe", ...extraPipes],
  });
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name]?.setEncoding("utf8").on("data", (text: string) => {
      output[name] += text;
    });
  }
  const ended = new Promise<RelightRun>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code, signal) => resolve({ code, signal, ...output }));
  });
  return { child, ended };
}

/** Runs `relight` to its end. Commands share processes, except in `npm run test:full`. */
export function runRelight(home: string, args: readonly string[], directory = process.cwd()): Promise<RelightRun> {
  if (!sharesProcesses) return startRelight(home, args, undefined, {}, directory).ended;
  noteCommand(args);
  return runInSharedProcess(mainModule(), { args, directory, env: environment(home) });
}

/** Like `runRelight`, with the program that was built in another checkout. */
export function runRelightOf(
  checkout: string,
  home: string,
  args: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<RelightRun> {
  const module = pathToFileURL(join(checkout, "dist", "program", "main.js"));
  return runInSharedProcess(module, { args, directory: home, env: { ...environment(home), ...variables } });
}

/** The last line of JSON output. */
export function summaryOf(run: RelightRun): Record<string, unknown> {
  return JSON.parse(run.stdout.trim().split("\n").at(-1) ?? "") as Record<string, unknown>;
}

/** `npm test` checks afterwards that each command has run. */
function noteCommand(args: readonly string[]): void {
  const log = process.env.RELIGHT_TEST_COMMANDS;
  if (log && !args.includes("--help")) appendFileSync(log, `${args.join(" ").slice(0, 400).replaceAll("\n", " ")}\n`);
}
