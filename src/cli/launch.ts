// Starts the bundled program, in the npm package and in the one file. The bundle is read whole at the start, so an
// upgrade does not change a running process.
import type { ExitCode } from "../errors.ts";
import { compileCached } from "../system/code-cache.ts";
import { freeMemory } from "../system/free-memory.ts";
import { readOwnFile } from "../system/own-files.ts";

type Program = typeof import("./main.ts");

/** What the text of a bundle evaluates to: see scripts/package/bundle-program.ts. */
export type Bundle = (module: { exports: unknown }, require: (name: string) => unknown, url: string) => void;

const path = "dist/program/relight.js";
const usageError: typeof ExitCode.usage = 2;

/** Loads the program for one command line. `require` gives it Node's modules and the clients of the clouds. */
export function launch(args: readonly string[], require: (name: string) => unknown): Program {
  const [first = "", second] = args;
  const source = readOwnFile(path);
  // Each command has a cache of its own, so that it loads only code that it needs.
  const cache = compileCached(source, path, /^[a-z]{2,12}$/.test(first) ? first : "other");
  freeMemory(source);
  const flags = args.filter((word) => word.startsWith("--")).map((flag) => flag.split("=")[0]);
  // A misspelled command must not leave a file.
  process.on("exit", (code) => code === usageError || cache.save([code, second?.match(/^[a-z]+$/), ...flags].join()));
  const module = { exports: {} };
  (cache.script.runInThisContext() as Bundle)(module, require, import.meta.url);
  return module.exports as Program;
}
