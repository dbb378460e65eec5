import { catalogue, ExitCode } from "../../src/errors.ts";
import { table } from "./markdown.ts";

const exitMeanings: Readonly<Record<keyof typeof ExitCode, string>> = {
  ok: "Success, including any verification that the command performs",
  failed: "The command failed or was rejected. The message lists any partial results",
  usage: "Invalid command line, context or credentials file. Nothing was changed",
  incomplete:
    "Incomplete: some streams failed or did not respond, requested data is still only in a backup, a backup was partially salvaged, a backed-up stream is incomplete after a killed restore, or a cluster requires manual action",
  noRepository: "Repository not found",
  locked: "Another Relight process is using the same cluster or file",
  wrongKey: "Wrong repository password or key",
  damaged: "A backup is truncated, damaged or inconsistent",
  unreachable:
    "The server, JetStream, stream or storage is unreachable, permission was denied, or backups are archived",
  drillFailed: "A drill failed",
  diverged: "A stream's history no longer matches its backups, or there is a site conflict",
  cancelled: "Cancelled by Ctrl-C, SIGTERM or an AbortSignal",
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

Match on error codes, because messages can change between releases. The library throws \`RelightError\`, with
\`code\`, \`exitCode\`, \`message\`, \`hint\`, \`context\` (plain values: stream, path, offset, server error number) and
\`cause\`. The CLI prints the message and hint to stderr. With \`--json\`, the last line on stdout is:

\`\`\`json
{"type":"summary","command":"stream backup","ok":false,"exit_code":1,"error":{"code":"STREAM_NOT_FOUND","exit_code":1,"message":"...","hint":"...","context":{}}}
\`\`\`

## Exit codes

${table(["Exit code", "Meaning"], exits)}

## Codes

An error may include a more specific hint when its cause is known.

${table(["Code", "Exit code", "Meaning", "Hint"], errors)}
`;
}
