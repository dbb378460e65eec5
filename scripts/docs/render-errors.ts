import { catalogue, ExitCode } from "../../src/errors.ts";
import { table } from "./markdown.ts";

const exitMeanings: Readonly<Record<keyof typeof ExitCode, string>> = {
  ok: "success, proven if the command promises that",
  failed: "failed or refused; no unfinished result is left, or the message names it",
  usage: "the command line, a context or a credentials file is invalid; nothing was done",
  incomplete:
    "a part is missing: some streams failed or did not answer, a damaged backup was salvaged in part, a backed-up stream was left incomplete by a killed restore, or a cluster needs a person",
  noRepository: "there is no repository",
  locked: "another run of Relight is working on the same cluster or file",
  wrongKey: "the key does not fit the repository",
  damaged: "a backup is truncated, damaged or contradictory",
  unreachable:
    "the server, JetStream, the stream or the store cannot be reached, the user has no permission, or backups are archived",
  drillFailed: "a drill did not recover everything",
  diverged: "the source has another history than the backups",
  cancelled: "cancelled by Ctrl-C, SIGTERM or an AbortSignal",
};

/** Renders docs/errors.md from the error catalogue. */
export function renderErrors(): string {
  const exits = Object.entries(ExitCode).map(([name, code]) => [
    `${code}`,
    exitMeanings[name as keyof typeof ExitCode],
  ]);
  const errors = Object.entries(catalogue).map(([code, { exit, meaning, hint }]) => [
    `\`${code}\``,
    `${exit}`,
    meaning,
    hint,
  ]);
  return `# Errors

<!-- Generated from src/errors.ts by: npm run docs -->

Branch on codes, never on text: texts can change between releases. The library throws \`RelightError\`, which has
\`code\`, \`exitCode\`, \`message\`, \`hint\`, \`context\` (plain values: stream, path, offset, the server's error number) and
\`cause\`. The command line prints the message and the hint on stderr. With \`--json\` its last line on stdout is

\`\`\`json
{"type":"summary","command":"stream backup","ok":false,"exit_code":1,"error":{"code":"STREAM_NOT_FOUND","exit_code":1,"message":"...","hint":"...","context":{}}}
\`\`\`

## Exit codes

${table(["exit code", "meaning"], exits)}

## Codes

An error can have a better hint than this table, when more is known about its cause.

${table(["code", "exit code", "meaning", "hint"], errors)}
`;
}
