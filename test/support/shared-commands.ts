import { type ChildProcess, fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import type { Socket } from "node:net";
import type { CommandOrder } from "./command-process.ts";
import { heapFlags, sharedProcessFlags } from "./node-flags.ts";
import type { RelightRun } from "./relight-process.ts";

const mark = randomUUID();
const keptIdle = 6;
/** Processes that wait for a command, each with its module and the variables that Node reads only at its start. */
const idle: { readonly child: ChildProcess; readonly startedWith: string }[] = [];

/**
 * Runs a command in a process that has run others before, because the start of a process takes longer than most
 * commands. `module` exports `main`. No process runs two commands at once, and idle ones end with this one.
 */
export function runInSharedProcess(module: URL, order: CommandOrder): Promise<RelightRun> {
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
    // A command may end its process.
    const onClose = (code: number | null, signal: NodeJS.Signals | null): void => resolve({ code, signal, ...output });
    const onOutput = (): void => {
      if (!output.stdout.endsWith(mark) || !output.stderr.endsWith(mark)) return;
      const [stderr, atExit, code, rest] = output.stderr.split(mark);
      const [stdout = "", , stdoutRest] = output.stdout.split(mark);
      if (rest === undefined || stdoutRest === undefined) return;
      child.off("close", onClose).off("error", reject);
      for (const stream of [child.stdout, child.stderr]) stream?.removeAllListeners("data");
      hold(child, "unref");
      // What a command says at its exit is unfinished work, which the next command must not inherit.
      if (atExit === "") idle.push({ child, startedWith });
      else child.disconnect();
      if (idle.length > keptIdle) idle.shift()?.child.kill();
      resolve({ code: Number(code), signal: null, stdout, stderr: `${stderr}${atExit}` });
    };
    for (const name of ["stdout", "stderr"] as const) {
      let tail = "";
      child[name]?.on("data", (text: string) => {
        output[name] += text;
        tail = (tail + text).slice(-mark.length);
        if (tail === mark) onOutput();
      });
    }
    child.on("close", onClose).on("error", reject).send(order);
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
