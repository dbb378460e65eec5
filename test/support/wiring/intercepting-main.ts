// Runs the real command line up to the call of one operation, prints that call's arguments, and stops the command.
// It rewrites modules as they load, so it needs a process of its own.
import { registerHooks } from "node:module";

/** Exported function declarations in src, whose names are unique. */
const operations = [
  ...(["forgetBackups", "recordFileRules", "pruneSites", "verifySites", "compareLive"] as const),
  ...(["holdSnapshots", "releaseSnapshots", "releaseStreams", "removeKey", "rotateKeys"] as const),
  ...(["keepSite", "moveSite", "renameSite", "removeSite", "copySite", "copyRecordedPolicy"] as const),
  ...(["restoreAccount", "restoreAllAccounts", "restoreDirectories", "restoreAccountBackup"] as const),
  ...(["sitesOfRestore", "siteOfServers", "chooseBackups", "restoreSources", "cancelUndo"] as const),
  ...(["applyRecovery", "removeServer", "changeStream"] as const),
  ...(["backupStream", "backupEachStream", "backupConfiguration", "selectStreams", "exportStreams"] as const),
  ...(["editArchive", "editToTgz", "convertAccount"] as const),
];
export type Operation = (typeof operations)[number];

const step = { kind: "restore", target: {}, evidence: [], givesUp: [] };
/** What each operation asks its confirmation callback about. Default: a merge into a live stream. */
const questions: Partial<Record<Operation, unknown>> = {
  moveSite: "a doubt",
  removeSite: { snapshots: 1, bytes: 1 },
  restoreAccountBackup: Object.assign([{}], { stream: "S", changes: [], losses: [] }),
  applyRecovery: step,
  removeServer: step,
  changeStream: { step },
};

type AnyFunction = (...args: unknown[]) => unknown;
let target: Operation;
let terminalAnswer = "";

function intercept(name: string, original: AnyFunction): AnyFunction {
  if (name === "confirm") return async () => terminalAnswer === "yes";
  return (...args) => (name === target ? printCallAndStop(args) : original(...args));
}

Object.assign(globalThis, { intercept });
const declaration = new RegExp(`^export (?:async )?function (confirm|${operations.join("|")})[(<]`, "gm");
const sources = new URL("../../../src/", import.meta.url).href;
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.startsWith(sources) || !url.endsWith(".ts")) return loaded;
    const source = String(loaded.source);
    const wrappers = [...source.matchAll(declaration)].map(
      ([, name]) => `${name} = globalThis.intercept("${name}", ${name});`,
    );
    return { ...loaded, source: [source, ...wrappers].join("\n") };
  },
});
const { Repository } = await import("../../../src/repository/repository.ts");
const cli = await import("../../../src/cli/main.ts");

const isPlainObject = (value: unknown): value is object => (value as object | undefined)?.constructor === Object;

/** Converts an argument to JSON. A repository becomes its site's name, and a confirmation callback its outcome. */
async function describeValue(value: unknown, key = ""): Promise<unknown> {
  if (value instanceof Repository) return value.site?.name ?? "(whole)";
  if (typeof value === "function") {
    if (!["agree", "confirm", "holder"].includes(key)) return undefined;
    try {
      return (await value(questions[target] ?? [{}])) ?? true;
    } catch (error) {
      return (error as { code?: string }).code ?? String(error);
    }
  }
  if (value === process.cwd()) return ".";
  if (typeof value === "bigint") return String(value);
  if (Array.isArray(value) || value instanceof Set) return await Array.fromAsync(value, (item) => describeValue(item));
  if (isPlainObject(value)) {
    const fields = Object.entries(value).map(async ([name, field]) => [name, await describeValue(field, name)]);
    return Object.fromEntries(await Promise.all(fields));
  }
  return typeof value === "object" && !(value instanceof Date) ? undefined : value;
}

/** Option objects are merged into one. Repositories, names and lists go into `args`. */
async function printCallAndStop(args: readonly unknown[]): Promise<never> {
  const values = await Array.fromAsync(args, (value) => describeValue(value));
  const positional = values.filter((value) => value !== undefined && !isPlainObject(value));
  const call = Object.assign({ args: positional }, ...values.filter(isPlainObject));
  process.stdout.write(`\nintercepted ${JSON.stringify(call)}\n`);
  throw new Error("intercepted");
}

/** `answer`: "yes" or "no" on a terminal, or "" without one. */
export function main([operation, answer = "", ...args]: readonly string[]): Promise<number> {
  target = operation as Operation;
  terminalAnswer = answer;
  process.stdin.isTTY = answer !== "";
  return cli.main(args);
}
