import { readdir, readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Pauses a process. Threads can still run for a moment after the signal, so this resolves when all have stopped.
 * Systems that do not report the state of threads get a short wait instead.
 */
export async function pauseProcess(pid: number): Promise<void> {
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
