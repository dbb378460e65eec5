import { readFile } from "node:fs/promises";
import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { visibleText } from "../../visible-text.ts";
import { printMessage } from "../output/print-text.ts";
import { printJson, runCommand } from "../run-command.ts";

export function registerArchiveLookup(parent: Command): void {
  const command = parent
    .command("lookup <keyfile> <values...>")
    .summary("show the original names of an obfuscated backup")
    .description("Looks up values of an obfuscated backup in its key file: names as a whole, subjects token by token.")
    .option("--json", "one JSON document on stdout")
    .addHelpText("after", "\nExamples:\n  relight archive lookup ./for-support.keys.json 0k3l9c2vq0h1s5ab\n")
    .action(async (keyFile: string, values: readonly string[], flags: { json?: boolean }) => {
      await runCommand(command, {}, async () => {
        const { keyFileHint, Obfuscator } = await import("../../formats/edit/obfuscator.ts");
        const { savedText } = await import("../../formats/json/read-edited-json.ts");
        const bytes = await readFile(keyFile).catch((error: unknown) => {
          throw new RelightError("BACKUP_NOT_FOUND", `the key file ${keyFile} cannot be read`, {
            cause: error,
            hint: keyFileHint,
          });
        });
        const keys = Obfuscator.fromKeyFile(savedText(bytes, { name: keyFile, code: "BACKUP_INVALID" }), keyFile);
        const found = values.map((value) => ({ value, original: keys.reveal(value) }));
        if (flags.json) printJson(found);
        else for (const { value, original } of found) process.stdout.write(`${visibleText(`${value}: ${original}`)}\n`);
        const unknown = found.filter(({ value, original }) => value === original).map(({ value }) => value);
        if (unknown.length > 0) printMessage(`not in ${keyFile}: ${unknown.join(", ")}\n`);
        return ExitCode.ok;
      });
    });
}
