// Lets `relight` in a shell script run in a shared process. The shell still parses and expands the script. Its function
// `relight` sends the arguments, directory and environment over descriptor 3, and prints the output that comes back.
import type { Duplex } from "node:stream";
import type { CommandOrder } from "./command-process.ts";
import type { RelightRun } from "./relight-process.ts";

/** Background jobs could interleave their requests, and limits and Node's options apply only to a new process. */
export function canShareCommands(script: string, variables: object): boolean {
  const needsProcess = /(?<![&>])&(?![&>])|\bulimit\b|\bumask\b|\bNODE_/;
  const hasNodeVariable = Object.keys(variables).some((name) => name.startsWith("NODE_"));
  return process.platform === "linux" && !hasNodeVariable && !needsProcess.test(script);
}

/** Defines `relight`. A command whose input or output is redirected starts `program`, because it may pass binary data. */
export const sharedRelightFunction = (program: string): string => `exec 4>&1
relight() {
  if ! [ /dev/fd/0 -ef /dev/null ] || ! [ /dev/fd/1 -ef /dev/fd/4 ]; then ${program} "$@" 3>&- 4>&-; return; fi
  if [ /dev/fd/1 -ef /dev/fd/2 ]; then _output=merged; else _output=separate; fi
  { printf '%s\\0' "$_output" "$PWD" "$#" "$@"; env -0; printf '\\0'; } >&3
  { IFS= read -r _stdout; IFS= read -r _stderr; read -r _code; } <&3
  printf %b "$_stdout"; printf %b "$_stderr" >&2; return "$_code"
}`;

/** Answers the requests that the function sends over `channel`. The shell waits for each answer. */
export function serveCommands(channel: Duplex, run: (order: CommandOrder) => Promise<RelightRun>): void {
  let request = "";
  // The shell may have been killed before its answer.
  channel.on("error", () => {});
  channel.setEncoding("utf8").on("data", async (text: string) => {
    request += text;
    const order = parseRequest(request);
    if (!order) return;
    request = "";
    const { stdout, stderr, code } = await run(order);
    channel.write(`${escapeLine(stdout)}\n${escapeLine(stderr)}\n${code ?? killedExitCode}\n`);
  });
}

/** What a shell reports after SIGKILL. */
const killedExitCode = 137;

/** Returns undefined until the empty field after the variables has arrived. Arguments can be empty too. */
function parseRequest(request: string): CommandOrder | undefined {
  const [output, directory = "", count, ...fields] = request.split("\0").slice(0, -1);
  const args = fields.splice(0, Number(count));
  if (fields.pop() !== "") return undefined;
  const env = Object.fromEntries(fields.map((variable) => variable.split(/=(.*)/s, 2)));
  return { args, directory, env, mergesOutput: output === "merged" };
}

/** One line, from which `printf %b` prints the text. */
const escapeLine = (text: string): string =>
  text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n").replaceAll("\0", "\\0000");
