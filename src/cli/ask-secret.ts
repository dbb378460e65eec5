import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { RelightError } from "../errors.ts";
import { terminalText } from "./output/print-text.ts";

/** Prompts on the terminal without echo. Without a terminal, it throws USAGE and suggests setting `variable`. */
export async function askSecret(question: string, variable = "RELIGHT_PASSWORD", hint?: string): Promise<string> {
  if (!process.stdin.isTTY) {
    throw new RelightError("USAGE", "a password is required, but stdin is not a terminal", {
      hint: hint ?? `Set ${variable}_FILE or ${variable}.`,
    });
  }
  process.stderr.write(terminalText(question));
  const silent = new Writable({ write: (_text, _encoding, done) => done() });
  const terminal = createInterface({ input: process.stdin, output: silent, terminal: true });
  try {
    return await terminal.question("");
  } finally {
    terminal.close();
    process.stderr.write("\n");
  }
}
