import { existsSync } from "node:fs";
import { mkdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { runProgram } from "../../../src/drill/servers/run-program.ts";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";
import { onPath } from "../on-path.ts";

const cache = join(dirname(await serverCache(process.env)), "roots");

const roots = {
  /** It stands in for the image debian:bookworm-slim. */
  base: ["--variant=minbase", "bookworm"],
  systemd: ["--variant=minbase", "--include=systemd,systemd-sysv,dbus,libatomic1,sudo", "bookworm"],
  // Debian 12's wine is too old for Node 26.
  wine: ["--variant=extract", "--include=wine64,wine,dash,coreutils,base-files,libc-bin", "trixie"],
} as const;

/** Why a test that needs these programs and a Debian root cannot run here; false if it can. */
export function lacking(...programs: readonly string[]): string | false {
  if (process.platform !== "linux" || process.arch !== "x64" || process.getuid?.() !== 0)
    return "needs root on linux-x64";
  const missing = ["mmdebstrap", "unshare", ...programs].filter((name) => !onPath(name));
  return missing.length > 0 && `needs ${missing.join(", ")}`;
}

/** Runs a program that may take long. Resolves with its stdout. */
export const run = (program: string, ...args: readonly string[]): Promise<string> =>
  runProgram(program, args, { timeoutMs: 1_800_000 });

/** A directory with Debian, in Relight's cache. The first call makes it, which takes minutes. Do not change it. */
export async function debianRoot(name: keyof typeof roots): Promise<string> {
  const path = join(cache, name);
  if (existsSync(path)) return path;
  const partial = `${path}.partial`;
  await rm(partial, { recursive: true, force: true });
  await mkdir(cache, { recursive: true });
  await run("mmdebstrap", "--quiet", ...roots[name], partial, "http://deb.debian.org/debian");
  await rename(partial, path);
  return path;
}
