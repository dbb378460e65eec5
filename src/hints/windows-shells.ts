import { visibleText } from "../text/visible-text.ts";

export type Shell = "posix" | "cmd" | "powershell";

/** The shell that a printed command is pasted into. Git Bash sets SHELL, cmd.exe PROMPT, and PowerShell adds a module path. */
export function usersShell({ platform, env }: Pick<NodeJS.Process, "platform" | "env"> = process): Shell {
  if (platform !== "win32" || env.SHELL) return "posix";
  return !env.PROMPT && (env.PSModulePath ?? "").split(";").length >= 3 ? "powershell" : "cmd";
}

/** One argument. These shells cannot write hidden characters, so those are only shown. Pure. */
export function quotedOnWindows(given: string, shell: Exclude<Shell, "posix">): string {
  const text = visibleText(given);
  if (/^[\w+:./\\-]+$/.test(text)) return text;
  if (shell === "powershell") return `'${text.replace(/['\u2018-\u201b]/g, "$&$&")}'`;
  // Quotes do not protect a percent sign, and a backslash would escape the quote after it.
  const inQuotes = (part: string): string => `"${part.replace(/(\\*)("|$)/g, "$1$1$2$2")}"`;
  return text
    .split("%")
    .map((part, at, { length }) => (part || length === 1 ? inQuotes(part) : "") + (at < length - 1 ? "^%" : ""))
    .join("");
}
