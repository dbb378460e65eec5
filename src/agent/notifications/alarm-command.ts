import { spawn } from "node:child_process";
import { RelightError } from "../../errors.ts";
import { type AlarmOrigin, overText } from "../../maintenance/overview/alarm.ts";
import { systemClock } from "../../system/clock.ts";
import { isNotFound, startShell } from "../../system/start-shell.ts";
import { visibleText } from "../../text/visible-text.ts";
import { jsonWithoutSecrets, withoutSecrets } from "../../text/without-secrets.ts";
import type { PlacedCommand } from "../configuration/scalars.ts";
import { plainAlarm, type SentAlarm, type SentNews } from "./messages.ts";

const runMs = 30_000;

/** Returns the `send` of a channel that runs a shell command for each alarm, and for each end of one. */
export function commandSender(
  { command, directory }: PlacedCommand,
  origin: AlarmOrigin,
  withinMs = runMs,
): (news: SentNews) => Promise<void> {
  // A message that fails halfway is sent again, but nobody should be paged twice.
  const told = { began: new WeakSet<SentAlarm>(), ended: new WeakSet<SentAlarm>() };
  return async (news) => {
    if (news.began.length + news.ended.length === 0) return await findProgram({ command, directory });
    for (const state of ["began", "ended"] as const) {
      for (const alarm of news[state].filter((one) => !told[state].has(one))) {
        const input = jsonWithoutSecrets({ type: "alarm", state, ...origin, ...plainAlarm(alarm) });
        const title = visibleText(withoutSecrets(state === "began" ? alarm.text : overText(alarm))).slice(0, 200);
        await runShell(command, directory, { input: `${input}\n`, env: { RELIGHT_ALARM: title }, withinMs });
        told[state].add(alarm);
      }
    }
  };
}

/** To run the command would alert somebody. */
async function findProgram({ command, directory }: PlacedCommand): Promise<void> {
  // cmd.exe has no way to look for a command, which may be one of its own, without running it.
  if (process.platform === "win32") return await runShell("exit 0", directory);
  const [program = "true"] = /^[\w./~-]+(?=\s|$)/.exec(command.trim()) ?? [];
  await runShell(`${program.includes("/") ? "test -x" : "command -v"} ${program} || exit 127`, directory);
}

/** The error shows neither the command nor what it printed, because each may hold a token. */
function runShell(script: string, cwd: string, { input = "", env = {}, withinMs = runMs } = {}): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const fail = (text: string, exitCode?: number | string | null): void =>
    reject(
      new RelightError("CONNECT_FAILED", text, {
        hint: "Test the alarm command manually as the agent's user, from the directory of the configuration file.",
        context: { exitCode },
      }),
    );
  // In a process group of its own, so that all parts of a pipeline can be ended. One that ran on would page twice.
  const detached = process.platform !== "win32";
  const child = startShell(script, {
    cwd,
    env: { ...process.env, ...env },
    detached,
    stdio: ["pipe", "ignore", "ignore"],
  });
  const cancel = systemClock.after(withinMs, () => {
    fail(`timed out after ${withinMs / 1_000} s`);
    try {
      if (!detached) spawn("taskkill", ["/pid", String(child.pid), "/t", "/f"]).on("error", () => child.kill());
      else if (child.pid) process.kill(-child.pid, "SIGKILL");
    } catch {
      // It has just ended.
    }
  });
  child.on("error", ({ code }: NodeJS.ErrnoException) => fail(`cannot start the command in ${cwd}: ${code}`, code));
  child.on("exit", (code, signal) => {
    if (code === 0) resolve();
    else fail(isNotFound(code) ? "command not found" : `failed with ${signal ?? `exit code ${code}`}`, code);
  });
  // A program need not read its input.
  child.stdin?.on("error", () => {}).end(input);
  return promise.finally(cancel);
}
