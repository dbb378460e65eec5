import { timeText } from "../text/text.ts";
import type { AgentEvent, EventDetails, LogLevel } from "./job-context.ts";

/** One line of the JSON log. */
export interface LogLineJson extends EventDetails, Pick<AgentEvent, "text" | "hint"> {
  readonly type: AgentEvent["kind"];
  /** RFC 3339, by the clock of the agent's host. */
  readonly time: string;
  readonly level: LogLevel;
}

const levels: Partial<Record<AgentEvent["kind"], LogLevel>> = {
  alarm: "error",
  "backup-failed": "error",
  trouble: "error",
  warning: "warn",
  paused: "warn",
};

const statusLabels: Partial<Record<AgentEvent["kind"], string>> = {
  alarm: "ALARM",
  "backup-failed": "FAILED",
  trouble: "FAILED",
  warning: "NOTE",
  paused: "WAIT",
  waiting: "WAIT",
};

export function logLineJson({ kind, at, level, ...fields }: AgentEvent): LogLineJson {
  const defaultLevel = fields.failed ? "error" : (levels[kind] ?? "info");
  return { type: kind, time: at, level: level ?? defaultLevel, ...fields };
}

/** One line of the text log, with its line break. Log collectors treat every line as an event. */
export function logLineText({ kind, at, text, hint, failed, level }: AgentEvent): string {
  const isWarningAlarm = kind === "alarm" && level === "warn";
  const label = isWarningAlarm ? "WARN" : (statusLabels[kind] ?? "ok");
  const status = failed ? "FAILED" : label;
  const suffix = hint ? `  hint: ${joinLines(hint)}` : "";
  return `${timeText(at)}  ${status.padEnd(6)}  ${joinLines(text)}${suffix}\n`;
}

/** Separates lines with a semicolon, unless they already end in punctuation. */
function joinLines(text: string): string {
  const lines = text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "");
  const isLast = (index: number): boolean => index === lines.length - 1;
  return lines.map((line, index) => (isLast(index) || /[.,:;]$/.test(line) ? line : `${line};`)).join(" ");
}
