// Helpers of the benchmarks: measure a command's time and peak memory, and print two programs side by side.
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

export interface Measured {
  readonly seconds: number;
  /** User and system time in seconds. On a busy machine it is more reliable than the wall time. */
  readonly cpu: number;
  /** The part of `cpu` that the main thread has used. More cores cannot make a command quicker than this. */
  readonly mainCpu: number;
  /** Peak resident memory in bytes. */
  readonly peak: number;
  readonly code: number;
  readonly said: string;
}

/** Commands that take longer are killed. */
export const limitSeconds = 600;

/** What a process has used so far. Undefined if it has ended, or if this is not Linux. */
export function usageOf(pid: number): Pick<Measured, "cpu" | "mainCpu" | "peak"> | undefined {
  try {
    const peak = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) * 1024;
    return { cpu: cpuOf(`/proc/${pid}`), mainCpu: cpuOf(`/proc/${pid}/task/${pid}`), peak };
  } catch {
    return undefined;
  }
}

function cpuOf(directory: string): number {
  // These fields follow the program's name in brackets. Times are in hundredths of a second.
  const fields = readFileSync(`${directory}/stat`, "utf8").split(") ").at(-1)?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

interface MeasureOptions extends Pick<SpawnOptions, "env" | "cwd"> {
  readonly onStart?: (pid: number) => void;
  /** Gets each line of stderr. */
  readonly onLine?: ((line: string) => void) | undefined;
}

/** Runs a command to its end. The kernel records the peak memory. */
export async function measure(
  command: readonly string[],
  { env, cwd, onStart, onLine }: MeasureOptions = {},
): Promise<Measured> {
  const started = performance.now();
  const [program, ...args] = command;
  const child: ChildProcess = spawn(program as string, args, { stdio: ["ignore", "pipe", "pipe"], env, cwd });
  const { pid = 0 } = child;
  onStart?.(pid);
  let peak = 0;
  let cpu = 0;
  let mainCpu = 0;
  let said = "";
  child.stdout?.on("data", (data) => {
    said = (said + data).slice(-2000);
  });
  child.stderr?.on("data", (data) => {
    said = (said + data).slice(-2000);
  });
  if (onLine && child.stderr) createInterface(child.stderr).on("line", onLine);
  const timer = setInterval(() => {
    const usage = usageOf(pid);
    peak = Math.max(peak, usage?.peak ?? 0);
    if (usage) ({ cpu, mainCpu } = usage);
  }, 20);
  const bound = setTimeout(() => child.kill("SIGKILL"), limitSeconds * 1000);
  const code = await new Promise<number>((resolve) => child.once("exit", (status) => resolve(status ?? -1)));
  clearInterval(timer);
  clearTimeout(bound);
  return { seconds: (performance.now() - started) / 1000, cpu, mainCpu, peak, code, said };
}

export const median = (numbers: readonly number[]): number =>
  [...numbers].sort((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? Number.NaN;

export function report(title: string, ours: readonly Measured[], theirs: readonly Measured[]): void {
  const time = (times: readonly number[], width: number): string => median(times).toFixed(2).padStart(width);
  const of = (runs: readonly Measured[]): string =>
    `${time(
      runs.map((run) => run.seconds),
      7,
    )} s (cpu ${time(
      runs.map((run) => run.cpu),
      5,
    )} s) ${(Math.max(...runs.map((run) => run.peak)) / 2 ** 20).toFixed(0).padStart(4)} MiB`;
  const ratio = median(theirs.map((run) => run.seconds)) / median(ours.map((run) => run.seconds));
  const peer = theirs.length > 0 ? `   nats ${of(theirs)}   relight is ${ratio.toFixed(2)} times as fast` : "";
  console.log(`${title.padEnd(34)} relight ${of(ours)}${peer}`);
}
