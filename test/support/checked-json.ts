import assert from "node:assert/strict";
import { runRelight } from "./relight-process.ts";
import { ShippedSchemas } from "./shipped-schemas.ts";

/** Runs a command with --json, and expects the exit code. Returns its last document. */
export type CheckedJson = (code: number, ...args: string[]) => Promise<Record<string, unknown>>;

/** Every document has to match the schema of its command. */
export function checkedJson(home: string, schemaOf: (command: string | undefined) => string): CheckedJson {
  const schemas = new ShippedSchemas();
  return async (code, ...args) => {
    const ended = await runRelight(home, [...args, "--json"]);
    assert.equal(ended.code, code, `${args.join(" ")}: ${ended.stdout}${ended.stderr}`);
    const lines = ended.stdout.trimEnd().split("\n");
    const documents = lines.map((line) => JSON.parse(line) as Record<string, unknown>);
    for (const document of documents) schemas.check(schemaOf(args[0]), document);
    return documents.at(-1) ?? {};
  };
}
