import { type ChildProcess, spawn } from "node:child_process";
import { rmSync } from "node:fs";
import type { Socket } from "node:net";

interface Guarded {
  readonly child: ChildProcess;
  readonly directory: string;
}

const guarded = new Set<Guarded>();

/**
 * Ends a server and removes its temporary directory when this process ends, in whatever way.
 *
 * At a normal exit this process does it itself. If it is killed, a small shell does it: it waits for the end of a pipe,
 * which closes with this process. Call the returned function when the server has ended.
 */
export function guardServer(child: ChildProcess, directory: string): () => void {
  if (guarded.size === 0) process.on("exit", killAll);
  const entry: Guarded = { child, directory };
  guarded.add(entry);
  const shell = process.platform === "win32" ? undefined : startShell(child.pid ?? 0, directory);
  return () => {
    // The pid may belong to another process later, so the shell must end before the pipe.
    shell?.kill("SIGKILL");
    guarded.delete(entry);
    if (guarded.size === 0) process.off("exit", killAll);
  };
}

function startShell(pid: number, directory: string): ChildProcess {
  const script = 'read -r _; kill -9 "$1"; rm -rf -- "$2"';
  // Detached, so that Ctrl-C does not end the shell too early.
  const shell = spawn("/bin/sh", ["-c", script, "relight-guard", String(pid), directory], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  shell.on("error", () => {});
  shell.unref();
  (shell.stdin as Socket | null)?.on("error", () => {}).unref();
  return shell;
}

function killAll(): void {
  for (const { child, directory } of guarded) {
    child.kill("SIGKILL");
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
