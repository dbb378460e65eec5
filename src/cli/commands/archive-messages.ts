import type { Command } from "commander";
import type { MessageSource } from "../../archive/read/message-source.ts";
import type { ExitCode } from "../../errors.ts";
import { openOneBackup } from "../open-one-backup.ts";
import { addSelectOptions, refuseEmptyRange, selectionOf } from "../options/edit-options.ts";
import { parsePositive } from "../options/values.ts";
import { messageDetails, messageLine } from "../output/message-lines.ts";
import { printMessage } from "../output/print-text.ts";
import {
  keyHelp,
  type MessageFlags,
  type PrintOptions,
  printMessages,
  printValue,
  wantedValue,
} from "../print-messages.ts";
import { runCommand } from "../run-command.ts";

interface Flags extends MessageFlags {
  readonly key?: boolean;
  readonly salvage?: boolean;
}

const salvageHelp = "read the readable part of a damaged backup, and list the rest on stderr (exit code 3)";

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
    .summary("list the messages of a backup, or the keys or objects of a bucket")
    .description(
      "Lists the messages of a backup, the keys of a KV bucket with their revisions, or the objects of an object store.",
    )
    .option("--messages", "list the messages of a bucket too");
  addListOptions(
    addSelectOptions(command),
    "\nExamples:\n  relight archive ls ./orders --subject 'orders.eu.>' --limit 20\n  relight archive ls ./KV_users\n",
  ).action((path: string, flags: Flags) =>
    printBackup(command, path, flags, { bucket: !flags.messages, text: messageLine }),
  );
}

function registerFind(parent: Command): void {
  const command = parent
    .command("find <backup>")
    .summary("find messages, with their headers and the beginning of their payloads")
    .description("Shows the messages that pass all filters, with their headers and the beginning of their payloads.");
  addListOptions(
    addSelectOptions(command),
    "\nExamples:\n  relight archive find ./orders --header Nats-Msg-Id:4711 --payload-match refund\n",
  ).action((path: string, flags: Flags) => printBackup(command, path, flags, { text: messageDetails }));
}

function registerCat(parent: Command): void {
  const command = parent
    .command("cat <backup> <message>")
    .summary("write one payload, value or object to stdout")
    .description(
      "Writes the payload of the message with this sequence to stdout, and nothing else. Of a bucket it also takes the name of a key\n" +
        "or an object.",
    )
    .option("--key", keyHelp)
    .option("--salvage", salvageHelp)
    .option("--json", "the whole message as one JSON document")
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive cat ./orders 4711 | jq .\n  relight archive cat ./KV_users alice\n",
    );
  command.action(async (path: string, text: string, flags: Flags) => {
    await runCommand(command, { endsWithReader: true }, async ({ signal }) => {
      await using opened = await openForReading(path, flags.salvage ?? false, signal);
      await printValue(opened.source, wantedValue(text, flags), { json: flags.json, signal });
      return opened.exitCode;
    });
  });
}

function registerExport(parent: Command): void {
  const command = parent
    .command("export <backup>")
    .summary("write messages to stdout as JSON lines")
    .description(
      "Writes every message that passes the filters as a line of JSON: seq, time, subject, headers, data (text) or data_base64.",
    )
    .option("--base64", "every payload as base64")
    .option("--json", "has no effect: the output is always JSON lines")
    .option("--salvage", salvageHelp);
  addSelectOptions(command)
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive export ./orders --after 24h | jq -r .data\n  relight archive export ./damaged --salvage > readable.jsonl\n",
    )
    .action((path: string, flags: Flags) =>
      printBackup(command, path, { ...flags, json: true }, { text: messageLine }),
    );
}

function addListOptions(command: Command, examples: string): Command {
  return command
    .option("--limit <n>", "stop after this many messages", parsePositive)
    .option("--salvage", salvageHelp)
    .option("--json", "JSON lines")
    .addHelpText("after", examples);
}

async function printBackup(
  command: Command,
  path: string,
  flags: Flags,
  options: Omit<PrintOptions, "signal">,
): Promise<void> {
  const { json = false, salvage = false } = flags;
  const validate = (): void => refuseEmptyRange(selectionOf(flags) ?? {});
  await runCommand(command, { json, validate, endsWithReader: true }, async ({ signal }) => {
    await using opened = await openForReading(path, salvage, signal);
    const count = await printMessages(opened.source, flags, { ...options, signal });
    if (count === 0 && !json) printMessage("no message was found\n");
    return opened.exitCode;
  });
}

interface OpenedSource extends AsyncDisposable {
  readonly source: MessageSource;
  readonly exitCode: ExitCode;
}

/** Opens a backup, and lists on stderr what of a damaged one cannot be read. */
async function openForReading(path: string, salvage: boolean, signal: AbortSignal): Promise<OpenedSource> {
  const backup = await openOneBackup(path, salvage, signal);
  const { openArchive } = await import("../../archive/open-archive.ts");
  const opened = await openArchive(backup.stored);
  if (backup.salvage) {
    const { salvageLines } = await import("../output/salvage-lines.ts");
    for (const line of salvageLines(backup.salvage)) printMessage(`${line}\n`);
  }
  const dispose = async (): Promise<void> => {
    await opened[Symbol.asyncDispose]();
    await backup[Symbol.asyncDispose]();
  };
  const { readBatches } = await import("../../archive/read/read-messages.ts");
  const { stored } = opened;
  const source: MessageSource = {
    name: path,
    config: stored.config,
    read: (take, options) => readBatches(stored, take, options),
  };
  return { source, exitCode: backup.exitCode, [Symbol.asyncDispose]: dispose };
}
