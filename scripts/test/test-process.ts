// The process in which a TestRunner runs test files, one after another. Modules, worker threads and compiled code stay
// for the next file. To load them takes longer than most files need for their tests.
import asyncHooks from "node:async_hooks";
import { flushCompileCache } from "node:module";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";
import * as fc from "fast-check";
import { rememberDerivedKeys } from "../../test/support/remember-derived-keys.ts";
import { shareWorkers } from "../../test/support/share-workers.ts";
import { setSurroundings, surroundings } from "../../test/support/surroundings.ts";
import { isLong, testSeed } from "../../test/support/tested-versions.ts";

/** What the process reports about a file. `ended` comes last, when nothing of the file is left open. */
export type TestEvent =
  | { readonly type: "passed" | "skipped"; readonly name: string }
  | { readonly type: "failed"; readonly name: string | undefined; readonly reason: string }
  | { readonly type: "ended"; readonly reusable: boolean };

// node:test follows every promise to know which test it belongs to. That makes an await several times slower, and a
// module that one file's test imported could tie the next file's tests to that test.
const { createHook } = asyncHooks;
asyncHooks.createHook = (callbacks) => createHook(Object.assign({ trackPromises: false }, callbacks));
const { mock, run } = await import("node:test");

if (!isLong) {
  shareWorkers({ built: process.env.RELIGHT_IS_BUILT === "1" });
  rememberDerivedKeys();
  fc.configureGlobal({ seed: testSeed });
}

/** Test files are never unloaded, so the heap grows with each. */
let filesLeft = 150;

const tell = (event: TestEvent): void => void process.send?.(event);
/** The tests and suites that have begun and not ended. */
const running = new Set<string>();

async function runFile(file: string): Promise<void> {
  // node:test ends a run when the event loop is empty, so a handle that was left open keeps the file from ending.
  process.channel?.unref();
  const events = run({ files: [], isolation: "none" });
  for (const kind of ["uncaughtException", "unhandledRejection"]) process.removeAllListeners(kind).on(kind, crash);
  const before = surroundings();
  const names: string[] = [];
  const fullName = (name: string, nesting: number): string => [...names.slice(0, nesting), name].join(" > ");
  events.on("test:dequeue", ({ name }) => running.add(name));
  events.on("test:complete", ({ name }) => running.delete(name));
  events.on("test:start", ({ name, nesting }) => {
    names[nesting] = name;
  });
  events.on("test:pass", ({ name, nesting, skip, todo, details }) => {
    const full = fullName(name, nesting);
    if (isSet(skip) || isSet(todo)) tell({ type: "skipped", name: `${full} (${reasonOf(skip ?? todo)})` });
    else if (details.type !== "suite") tell({ type: "passed", name: full });
  });
  events.on("test:fail", ({ name, nesting, todo, details: { error } }) => {
    const full = fullName(name, nesting);
    if (isSet(todo)) tell({ type: "skipped", name: `${full} (${reasonOf(todo)})` });
    // The failed tests of a suite are listed themselves.
    else if ((error as { failureType?: string }).failureType !== "subtestsFailed") {
      tell({ type: "failed", name: full, reason: explain(error.cause ?? error) });
    }
  });
  // Diagnostics without a file are the runner's statistics.
  events.on("test:diagnostic", ({ file, message }) => file === undefined || console.log(message));
  events.resume().on("end", () => {
    if (process.exitCode) process.exit();
    mock.reset();
    flushCompileCache();
    process.channel?.ref();
    setSurroundings(before);
    tell({ type: "ended", reusable: --filesLeft > 0 });
  });
  await import(pathToFileURL(file).href);
  // The other processes need the same modules, and the file may run for minutes.
  flushCompileCache();
}

/** An error that nobody caught ends the file, and counts against the tests that were running. */
function crash(error: unknown): void {
  // The events of a test that has just begun are still on their way.
  setImmediate(() => {
    tell({ type: "failed", name: [...running].join(" > ") || undefined, reason: `uncaught: ${explain(error)}` });
    process.exit(1);
  });
}

const isSet = (mark: string | boolean | undefined): boolean => mark !== undefined && mark !== false;

const reasonOf = (mark: string | boolean | undefined): string => (typeof mark === "string" ? mark : "skipped");

/** Formats the error with the stack frames of the project and its dependencies, without Node's. */
function explain(error: unknown): string {
  const text = error instanceof Error ? inspect(error, { colors: false }) : String(error);
  return text
    .split("\n")
    .filter((line) => !/^\s+at .*\(?node:internal\//.test(line))
    .join("\n");
}

process.on("message", (file: string) => void runFile(file));
