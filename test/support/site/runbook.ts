import assert from "node:assert/strict";
import { commandsBelow } from "../commands-below.ts";
import { pasteIntoShell } from "../relight-process.ts";

/** The blocks of commands below a heading of the page, such as "3." or "Before it happens". */
export const runbookBlocks = (heading: string): readonly string[] => commandsBelow("guide/lost-site.md", heading);

/** Puts a reader's own value in the place of an example. */
export function filledIn(text: string, example: string, value: string): string {
  assert.ok(text.includes(example), `the page has no ${example}`);
  return text.replaceAll(example, value);
}

/** Where somebody follows the runbook. */
export interface Reader {
  /** The working directory, with what the page says to keep. */
  readonly home: string;
  readonly repository: string;
  readonly url: string;
  readonly variables?: Readonly<Record<string, string>>;
}

/** Pastes step 2 and then these blocks into one shell, and expects its exit code. Returns what they have printed. */
export async function paste(reader: Reader, code: number, ...blocks: readonly string[]): Promise<string> {
  const { home, repository, url, variables = {} } = reader;
  const [opening = ""] = runbookBlocks("2.");
  const addressed = filledIn(filledIn(opening, "/backups/nats", repository), "nats://localhost:4222", url);
  const run = await pasteIntoShell(home, ["set -e", addressed, ...blocks].join("\n"), variables);
  assert.equal(run.code, code, run.stdout + run.stderr);
  if (process.env.RELIGHT_SHOW_OUTPUT) console.log(run.stdout + run.stderr);
  return run.stdout;
}
