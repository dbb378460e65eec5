// npm run check: runs the formatter, linter and type check. --write fixes what can be fixed automatically.

import { spawnSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { root } from "./project-root.ts";

const bin = (name: string): string => join(root, "node_modules", ".bin", name);
const write = process.argv.includes("--write");

function step(title: string, command: string, args: readonly string[]): boolean {
  console.error(title);
  return spawnSync(command, args, { cwd: root, stdio: "inherit" }).status === 0;
}

const formatted = step("format and lint ...", bin("biome"), [
  "check",
  "--error-on-warnings",
  ...(write ? ["--write"] : []),
]);
// The default of four checkers repeats work on shared types, which pays off only with spare cores.
const checkers = Math.min(4, Math.ceil(availableParallelism() / 2));
const typed = step("types ...", bin("tsc"), ["--noEmit", "-p", "tsconfig.json", "--checkers", String(checkers)]);
process.exit(formatted && typed ? 0 : 1);
