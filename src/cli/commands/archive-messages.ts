import type { Command } from "commander";
import type { MessageSource } from "../../archive/read/message-source.ts";
import type { SalvageReport } from "../../formats/salvage/salvage-report.ts";
import { Flag } from "../../hints/flag.ts";
import { openOneBackup, salvageExitCode } from "../open-one-backup.ts";
import { addSelectOptions, refuseEmptyRange, selectionFromFlags } from "../options/edit-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { type MessageFlags, wantedValue } from "../options/message-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { messageDetails, messageLine } from "../output/message-lines.ts";
import type { FoundValue, Listing, ListStyle } from "../output/print-content.ts";
import { contentOf, listingRenderer, valueRenderer } from "../output/print-content.ts";
import { printMessage } from "../output/print-text.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";

interface Flags extends MessageFlags {
  readonly key?: boolean;
  readonly salvage?: boolean;
}

const salvageHelp = "skip damaged parts of the backup and list them on stderr (exit code 3)";

/** The commands that print messages of a backup: ls, find, cat, export. */
export function registerArchiveMessages(parent: Command): void {
  registerList(parent);
  registerFind(parent);
  registerCat(parent);
  registerExport(parent);
}

function registerList(parent: Command): void {
  const command = parent
    .command("ls <backup>")
    .summary("list the messages, keys or objects of a backup")
    .description(
      "Lists the messages of a backup, the keys of a KV bucket with their revisions, or the objects of an object store.",
    )
    .addOption(flagOption("messages"));
  addListOptions(
    addSelectOptions(command),
    "\nExamples:\n  relight archive ls ./orders --subject 'orders.eu.>' --limit 20\n  relight archive ls ./KV_users\n",
  ).action((path: string, flags: Flags) =>
    printBackup(command, path, flags, { bucket: !flags.messages, line: messageLine }),
  );
}

function registerFind(parent: Command): void {
  const command = parent
    .command("find <backup>")
    .summary("search a backup for messages")
    .description("Shows the messages that match all filters, with their headers and a payload preview.");
  addListOptions(
    addSelectOptions(command),
    `\nExamples:\n  relight archive find ./orders --header Nats-Msg-Id:4711 ${Flag.payloadMatch} refund\n`,
  ).action((path: string, flags: Flags) => printBackup(command, path, flags, { line: messageDetails }));
}

function registerCat(parent: Command): void {
  const command = parent
    .command("cat <backup> <message>")
    .summary("write one payload, value or object to stdout")
    .description(
      "Writes the raw payload of the message with this sequence number to stdout. For a KV bucket or object store, you can\n" +
        "specify a key or object name instead.",
    )
    .addOption(flagOption("isKey"))
    .addOption(flagOption("salvage", salvageHelp))
    .addOption(jsonOption("print the whole message as JSON"))
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive cat ./orders 4711 | jq .\n  relight archive cat ./KV_users alice\n",
    );
  command.action((path: string, text: string, flags: Flags) =>
    performCommand<OpenedSource, FoundValue>(command, {
      endsWithReader: true,
      call: async (context) => {
        const opened = await openForReading(context, path, flags);
        const { readValue } = await import("../../archive/read/read-value.ts");
        await context.onEvent(await readValue(context, opened.source, wantedValue(text, flags)));
        return opened;
      },
      exitCode: salvageExitCode,
      renderer: valueRenderer,
    }),
  );
}

function registerExport(parent: Command): void {
  const command = parent
    .command("export <backup>")
    .summary("write messages to stdout as JSON lines")
    .description(
      "Writes every message that matches the filters as a line of JSON: seq, time, subject, headers, data (text) or data_base64.",
    )
    .addOption(flagOption("base64", "encode every payload as base64"))
    .addOption(jsonOption("has no effect: the output is always JSON lines"))
    .addOption(flagOption("salvage", salvageHelp));
  addSelectOptions(command)
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive export ./orders --after 24h | jq -r .data\n  relight archive export ./damaged --salvage > readable.jsonl\n",
    )
    .action((path: string, flags: Flags) => printBackup(command, path, flags, { line: messageLine, json: true }));
}

function addListOptions(command: Command, examples: string): Command {
  return command
    .addOption(flagOption("limit"))
    .addOption(flagOption("salvage", salvageHelp))
    .addOption(jsonOption("print JSON lines"))
    .addHelpText("after", examples);
}

function printBackup(
  command: Command,
  path: string,
  flags: Flags,
  { bucket, line, ...settings }: ListStyle,
): Promise<void> {
  return performCommand<OpenedSource, Listing>(command, {
    ...settings,
    endsWithReader: true,
    validate: () => refuseEmptyRange(selectionFromFlags(flags) ?? {}),
    call: async (context) => {
      const opened = await openForReading(context, path, flags);
      const request = { source: opened.source, select: selectionFromFlags(flags), limit: flags.limit, bucket };
      await context.onEvent({ content: contentOf(context, request) });
      return opened;
    },
    exitCode: salvageExitCode,
    renderer: listingRenderer(line, flags.base64),
  });
}

interface OpenedSource {
  readonly source: MessageSource;
  readonly salvage: SalvageReport | undefined;
}

/** Opens a backup, and lists on stderr what of a damaged one cannot be read. */
async function openForReading(context: CommandContext, path: string, flags: Flags): Promise<OpenedSource> {
  const backup = context.use(await openOneBackup(context, path, flags.salvage ?? false));
  const { openArchive } = await import("../../archive/open-archive.ts");
  const { stored } = context.use(await openArchive(backup.stored));
  const { salvage } = backup;
  if (salvage) {
    const { salvageLines } = await import("../output/salvage-lines.ts");
    for (const line of salvageLines(salvage)) printMessage(`${line}\n`);
  }
  const { readBatches } = await import("../../archive/read/read-messages.ts");
  const read: MessageSource["read"] = (take, options) => readBatches(stored, take, options);
  return { source: { name: path, config: stored.config, read }, salvage };
}
