import { createHash } from "node:crypto";
import { readFile, readlink } from "node:fs/promises";
import { hostname } from "node:os";

/** Names a process in a lock or a note, so that another one can tell whether it still runs. */
export interface ProcessMark {
  readonly host: string;
  readonly pid: number;
  /** Tells it from a later process with its number, as after a reboot. Missing outside Linux, and from 1.0.0. */
  readonly start?: string | undefined;
}

export const shortHash = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 8);

let mark: Promise<string> | undefined;

/** Equal for all processes that see each other's process numbers. */
export function hostMark(): Promise<string> {
  mark ??= readlink("/proc/self/ns/pid")
    .catch(() => "")
    .then((namespace) => shortHash(`${hostname()} ${namespace}`));
  return mark;
}

export const ownProcess = async (): Promise<ProcessMark> => ({
  host: await hostMark(),
  pid: process.pid,
  start: await startOf(process.pid),
});

/** Whether a process of this host still runs. If its start cannot be read, its number decides. */
export async function isAlive({ pid, start }: Omit<ProcessMark, "host">): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    // EPERM: the process exists, but belongs to another user.
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
  }
  return start === undefined || ((await startOf(pid)) ?? start) === start;
}

async function startOf(pid: number): Promise<string | undefined> {
  try {
    const boot = await readFile("/proc/sys/kernel/random/boot_id", "utf8");
    const stat = await readFile(`/proc/${pid}/stat`, "utf8");
    // Field 22 is the start in ticks since the boot. Field 2, the name in brackets, may have spaces.
    return shortHash(`${boot} ${stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19]}`);
  } catch {
    return undefined;
  }
}
