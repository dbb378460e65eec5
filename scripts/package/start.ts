// dist/program/main.js, which bin/relight.js imports.
import { createRequire } from "node:module";
import { launch } from "../../src/cli/launch.ts";
import { clientFile, clientsDirectory, largePackages } from "./client-files.ts";

const require = createRequire(import.meta.url);
const requireOwn = (name: string): unknown =>
  require(largePackages.includes(name) ? `../${clientsDirectory}/${clientFile(name)}` : name);

let program: ReturnType<typeof launch> | undefined;

/** Runs the command line; returns the exit code. */
export function main(args: readonly string[]): Promise<number> {
  program ??= launch(args, requireOwn);
  return program.main(args);
}
