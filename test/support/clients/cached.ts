import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { runProgram } from "../../../src/drill/servers/run-program.ts";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";
import { FileLock } from "../../../src/system/files/file-lock.ts";

const making = new Map<string, Promise<string>>();

/** Makes a file or a directory in the project's cache, unless it is there. */
export function cached(name: string, make: (target: string) => Promise<unknown>): Promise<string> {
  const provide = async (): Promise<string> => {
    const path = join(dirname(await serverCache(process.env)), "clients", name);
    // Several test files begin together, and each would compile the same program.
    await using _lock = await FileLock.take(`${path}.lock`, { waitMs: 1_800_000, what: `the client ${name}` });
    if (existsSync(path)) return path;
    const partial = `${path}.${process.pid}.partial`;
    await make(partial);
    await rename(partial, path);
    return path;
  };
  const made = making.get(name) ?? provide();
  making.set(name, made);
  return made;
}

/** Installs packages from PyPI into the cache, unless they are there. Returns the directory for PYTHONPATH. */
export const pythonPackages = (...pinned: readonly string[]): Promise<string> =>
  cached(pinned.join("+"), (target) =>
    runProgram("python3", ["-m", "pip", "install", "--quiet", "--target", target, ...pinned], { timeoutMs: 600_000 }),
  );
