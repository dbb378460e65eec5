import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";

/** Starts a command line of the user in this system's shell: cmd.exe on Windows, and else `sh`, which gets `args` too. */
export function startShell(line: string, options: SpawnOptions, args: readonly string[] = []): ChildProcess {
  return process.platform === "win32"
    ? spawn(line, { ...options, shell: true, windowsHide: true })
    : spawn("sh", ["-c", line, "sh", ...args], options);
}

/** Whether a shell's exit code says that it has not found the program. */
export const isNotFound = (code: unknown): boolean => code === (process.platform === "win32" ? 9009 : 127);
