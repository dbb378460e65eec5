// dist/program/main.js, which bin/relight.js imports.
import { createRequire } from "node:module";
import { launch } from "../../src/cli/launch.ts";

let program: ReturnType<typeof launch> | undefined;

/** Runs the command line; returns the exit code. */
export function main(args: readonly string[]): Promise<number> {
  program ??= launch(args, createRequire(import.meta.url));
  return program.main(args);
}
