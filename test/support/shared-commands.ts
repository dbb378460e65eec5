import { type ChildProcess, fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import type { Socket } from "node:net";
import type { CommandMessage, CommandOrder, ParentMessage } from "./command-process.ts";
import { heapFlags, sharedProcessFlags } from "./node-flags.ts";
import type { RelightRun } from "./relight-process.ts";

const mark = randomUUID();
const keptIdle = 6;
/** Processes that wait for a command, each with its module and the variables that Node reads only at its start. */
const idle: { readonly child: ChildProcess; readonly startedWith: string }[] = [];

/** How long a command may take before it counts as hung, in ms. */
export interface HangLimits {
  /** Until `main` returns. It is below the timeout of a test, whose failure would not say what hung. */
  readonly runningMs: number;
  /** From then until the event loop is empty. */
  readonly exitingMs: number;
}

/** A process whose event loop is blocked never lists its handles. */
const reportWithinMs = 10_000;

/**
 * Runs a command in a process that has run others before, because the start of a process takes longer than most
 * commands. `module` exports `main`. No process runs two commands at once, and idle ones end with this one.
 * If the command hangs, kills it and rejects with its open handles and its output.
 */
export function runInSharedProcess(
  module: URL,
  order: CommandOrder,
  { runningMs, exitingMs }: HangLimits = { runningMs: 360_000, exitingMs: 60_000 },
): Promise<RelightRun> {
  const startedWith = JSON.stringify([
    module.href,
    Object.entries(order.env)
      .filter(([name]) => /^(?:NODE_|LC_|LANG$|TZ$)/.test(name))
      .sort(),
  ]);
  const at = idle.findLastIndex((one) => one.startedWith === startedWith && one.child.connected);
  const child = (at >= 0 && idle.splice(at, 1)[0]?.child) || start(module, order.env);
  const output = { stdout: "", stderr: "" };
  hold(child, "ref");
  return new Promise((resolve, reject) => {
    let symptom = `did not return within ${runningMs} ms`;
    let watchdog: NodeJS.Timeout | undefined;
    const after = (ms: number, act: () => void): void => {
      clearTimeout(watchdog);
      watchdog = setTimeout(act, ms).unref();
    };
    const stopListening = (): void => {
      clearTimeout(watchdog);
      child.off("close", onClose).off("error", reject).off("message", onMessage);
      for (const stream of [child.stdout, child.stderr]) stream?.removeAllListeners("data");
    };
    const failAsHung = (handles: string): void => {
      stopListening();
      child.kill("SIGKILL");
      const details = `Open handles: ${handles}\nstdout:\n${output.stdout}\nstderr:\n${output.stderr}`;
      reject(new Error(`relight ${order.args.join(" ")} ${symptom}\n${details}`));
    };
    const askForHandles = (): void => {
      after(reportWithinMs, () => failAsHung("unknown, because the process does not respond"));
      child.send("list-handles" satisfies ParentMessage, () => {});
    };
    const onMessage = (message: CommandMessage): void => {
      if (message.kind === "handles") failAsHung(message.text);
      // Messages and output take different pipes, so this one can be from the previous command.
      else if (message.id === id) {
        symptom = `returned, but its process was still busy after ${exitingMs} ms`;
        after(exitingMs, askForHandles);
      }
    };
    // A command may end its process.
    const onClose = (code: number | null, signal: NodeJS.Signals | null): void => {
      stopListening();
      resolve({ code, signal, ...output });
    };
    const onMark = (): void => {
      const [stderr, atExit, code, lateStderr] = output.stderr.split(mark);
      const [stdout, , lateStdout] = output.stdout.split(mark);
      if (lateStderr === undefined || lateStdout === undefined) return;
      stopListening();
      hold(child, "unref");
      // Output at or after the exit is unfinished work, which the next command must not inherit.
      if (`${atExit}${lateStderr}${lateStdout}` === "") idle.push({ child, startedWith });
      else child.disconnect();
      if (idle.length > keptIdle) idle.shift()?.child.kill();
      resolve({ code: Number(code), signal: null, stdout: stdout ?? "", stderr: `${stderr}${atExit}` });
    };
    for (const name of ["stdout", "stderr"] as const) {
      let tail = "";
      child[name]?.on("data", (text: string) => {
        output[name] += text;
        // A mark can span two chunks, and late output such as a warning can follow it in the same chunk.
        const recent = tail + text;
        tail = recent.slice(1 - mark.length);
        if (recent.includes(mark)) onMark();
      });
    }
    const id = randomUUID();
    after(runningMs, askForHandles);
    child.on("close", onClose).on("error", reject).on("message", onMessage);
    child.send({ id, order } satisfies ParentMessage);
  });
}

function start(module: URL, env: NodeJS.ProcessEnv): ChildProcess {
  const child = fork(new URL("command-process.ts", import.meta.url), [module.href, mark], {
    env,
    execArgv: ["--disable-warning=ExperimentalWarning", ...heapFlags, ...sharedProcessFlags],
    stdio: ["ignore", "pipe", "pipe", "ipc"],
  });
  for (const stream of [child.stdout, child.stderr]) stream?.setEncoding("utf8");
  return child;
}

/** An idle process must not keep a test file from ending. */
function hold(child: ChildProcess, how: "ref" | "unref"): void {
  for (const handle of [child, child.channel, child.stdout as Socket, child.stderr as Socket]) handle?.[how]();
}
