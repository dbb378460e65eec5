import { readdir, readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { LocalServer } from "../../src/drill/servers/local-server.ts";

/**
 * Pauses a server: its connections stay open, but it does not answer.
 * Threads can still run for a moment after the signal, so this resolves when all have stopped.
 * Systems that do not report the state of threads get a short wait instead.
 */
export async function pauseServer({ pid }: LocalServer): Promise<void> {
  if (pid === 0) return;
  process.kill(pid, "SIGSTOP");
  const until = Date.now() + 2_000;
  while (Date.now() < until) {
    const states = await threadStates(pid);
    if (states === undefined) return await sleep(100);
    if (states.every((state) => state === "T")) return;
    await sleep(1);
  }
}

/** The states of all threads as in proc_pid_stat(5); undefined on systems other than Linux. */
async function threadStates(pid: number): Promise<readonly string[] | undefined> {
  const directory = `/proc/${pid}/task`;
  const threads = await readdir(directory).catch(() => undefined);
  if (threads === undefined) return undefined;
  return await Promise.all(
    // The program's name, in parentheses before the state, can contain anything.
    threads.map(async (thread) => (await stat(`${directory}/${thread}`)).replace(/^.*\) /s, "").charAt(0)),
  );
}

/** A thread that has ended counts as stopped. */
async function stat(directory: string): Promise<string> {
  return await readFile(`${directory}/stat`, "utf8").catch(() => "0 (gone) T");
}

export function resumeServer({ pid }: LocalServer): void {
  if (pid !== 0) process.kill(pid, "SIGCONT");
}

/** The server gives up its leaderships and clients, then ends within `lame_duck_duration`. */
export function lameDuck({ pid }: LocalServer): void {
  if (pid !== 0) process.kill(pid, "SIGUSR2");
}
