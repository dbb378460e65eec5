import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { RelightError } from "../errors.ts";
import { terminalText } from "./output/print-text.ts";

/** Prompts on the terminal without echo. Without a terminal, it throws USAGE and suggests setting `variable`. */
export async function askSecret(question: string, variable = "RELIGHT_PASSWORD"): Promise<string> {
  if (!process.stdin.isTTY) {
    throw new RelightError("USAGE", "the repository needs a password, and there is no terminal to ask on", {
      hint: `Set ${variable}, or pass a file or a command that has the password: see --help.`,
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
