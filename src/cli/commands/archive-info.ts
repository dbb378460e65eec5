import { readFile } from "node:fs/promises";
import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import type { Obfuscator } from "../../formats/edit/obfuscator.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { archiveOverviewJson } from "../../results/archive-json.ts";
import { visibleText } from "../../text/visible-text.ts";
import { readOneBackup } from "../open-one-backup.ts";
import { flagOption } from "../options/flag-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { renderOverview } from "../output/archive-overview.ts";
import { readingProgress } from "../output/edit-report.ts";
import { printJson, printMessage, printText, writeEach } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";

export function registerArchiveInfo(parent: Command): void {
  const command = parent
    .command("info <backup>")
    .summary("show the contents of a backup")
    .description(
      "Reads a stream backup and shows its configuration, message counts, timestamps, subjects, gaps and consumers.",
    )
    .addOption(flagOption("subjects"))
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive info ./orders\n  relight archive info ./stream_ORDERS.tgz --subjects\n",
    )
    .action((path: string, flags: { readonly subjects?: boolean }) =>
      performCommand(command, {
        call: async ({ signal, use, showProgress }) => {
          const { archiveOverview } = await import("../../archive/read/archive-overview.ts");
          const { openArchive } = await import("../../archive/open-archive.ts");
          const source = await readOneBackup(path);
          const { stored } = use(await openArchive(source));
          const overview = await archiveOverview(stored, signal, readingProgress(showProgress(), stored));
          const config = (stored.config ?? overview.report.stream?.config ?? { name: stored.stream }) as StreamConfig;
          return { source, stored, config, overview };
        },
        renderer: {
          text: ({ source, stored, config, overview }) =>
            printText(
              renderOverview({ ...stored, archive: source.archive }, config, overview, flags.subjects ?? false),
            ),
          json: ({ source, config, overview }) => writeEach(archiveOverviewJson(source, config, overview)),
        },
      }),
    );
}

export function registerArchiveLookup(parent: Command): void {
  const command = parent
    .command("lookup <keyfile> <values...>")
    .summary("show the original names of an obfuscated backup")
    .description("Looks up the original values of obfuscated names and subjects in the backup's key file.")
    .addOption(jsonOption())
    .addHelpText("after", "\nExamples:\n  relight archive lookup ./for-support.keys.json 0k3l9c2vq0h1s5ab\n")
    .action((keyFile: string, values: readonly string[]) =>
      performCommand(command, {
        call: async () => {
          const keys = await readKeyFile(keyFile);
          return values.map((value) => ({ value, original: keys.reveal(value) }));
        },
        renderer: {
          text: (found) => {
            for (const { value, original } of found) process.stdout.write(`${visibleText(`${value}: ${original}`)}\n`);
          },
          json: (found) => printJson(found),
          remarks: (found) => {
            const unknown = found.filter(({ value, original }) => value === original).map(({ value }) => value);
            if (unknown.length > 0) printMessage(`names not found in ${keyFile}: ${unknown.join(", ")}\n`);
          },
        },
      }),
    );
}

async function readKeyFile(keyFile: string): Promise<Obfuscator> {
  const obfuscator = await import("../../formats/edit/obfuscator.ts");
  const { savedText } = await import("../../formats/json/read-edited-json.ts");
  const bytes = await readFile(keyFile).catch((error: unknown) => {
    throw new RelightError("BACKUP_NOT_FOUND", `cannot read key file ${keyFile}`, {
      cause: error,
      hint: obfuscator.keyFileHint,
    });
  });
  return obfuscator.Obfuscator.fromKeyFile(savedText(bytes, { name: keyFile, code: "BACKUP_INVALID" }), keyFile);
}
