import type { Command } from "commander";
import { parseMessageId } from "../../formats/message-id.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import { type ContextJson, streamContextJson } from "../../results/message-json.ts";
import { beginExport } from "../../source/begin-export.ts";
import type { StreamSource } from "../../source/repository-source.ts";
import { addSelectOptions, refuseEmptyRange, selectionFromFlags } from "../options/edit-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { type MessageFlags, wantedValue } from "../options/message-options.ts";
import { snapshotName } from "../options/moments.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { streamInRepository } from "../options/values.ts";
import { exitCodeOfExpired, printExpired } from "../output/left-out.ts";
import { messageLine } from "../output/message-lines.ts";
import type { FoundValue, Listing, ListStyle } from "../output/print-content.ts";
import { contentOf, listingRenderer, valueRenderer } from "../output/print-content.ts";
import { printWarnings, toStreamWarnings } from "../output/print-text.ts";
import { shownNames } from "../output/shown-names.ts";
import { printEntries, printEntriesJson, warnOfOtherTimes } from "../output/stream-entries.ts";
import { performCommand } from "../perform-command.ts";

export interface RepositoryMessageFlags extends MessageFlags, RepositoryFlags {
  readonly at?: Date;
  readonly key?: boolean;
  readonly revision?: string;
}

export function registerRepositoryList(parent: Command): void {
  const command = addSnapshotArguments(parent.command("ls"))
    .summary("list the messages, keys or objects in a backup")
    .description(
      "Lists the messages, KV keys (with revisions) or objects in a snapshot or at a point in time. Without a stream\n" +
        "argument, it lists the streams.",
    )
    .addOption(flagOption("messages"))
    .addOption(flagOption("limit", "stop after this many messages per stream"))
    .addOption(jsonOption("print JSON lines"));
  addRepositoryOptions(addSelectOptions(command)).addHelpText(
    "after",
    examples(
      "ls latest -r /backups/nats",
      "ls latest ORDERS --subject 'orders.eu.>' --limit 20",
      "ls latest KV_users --at 2026-12-18T03:10:00Z",
    ),
  );
  command.action((snapshot: string, streams: readonly string[], flags: RepositoryMessageFlags) => {
    if (streams.length > 0) {
      return printStreams(command, { snapshot, streams }, flags, { bucket: !flags.messages, line: messageLine });
    }
    return performCommand(command, {
      endsWithReader: true,
      call: async () => {
        const { resolveChoice } = await import("../../source/choose-state.ts");
        const { states, expired } = await resolveChoice(await openRepositoryFromFlags(flags), {
          snapshot,
          at: flags.at,
        });
        return { states: [...states.values()], expired: expired.filter(wasPresent) };
      },
      exitCode: ({ expired }) => exitCodeOfExpired(expired),
      renderer: {
        text: ({ states }) => printEntries(states),
        json: (shown) => printEntriesJson("ls", [shown]),
        remarks: ({ states, expired }) => {
          warnOfOtherTimes(states);
          printExpired(expired);
        },
      },
    });
  });
}

export function registerRepositoryExport(parent: Command): void {
  const command = addSnapshotArguments(parent.command("export"))
    .summary("write messages to stdout as JSON lines")
    .description(
      "Writes every message that matches the filters as a line of JSON: stream, seq, time, subject, headers, data (text) or\n" +
        "data_base64. Without a stream argument, it exports all streams.",
    )
    .addOption(flagOption("base64"))
    .addOption(jsonOption("has no effect: the output is always JSON lines"));
  addRepositoryOptions(addSelectOptions(command)).addHelpText(
    "after",
    examples("export latest ORDERS --after 24h | jq -r .data", "export latest -r /backups/nats > all.jsonl"),
  );
  command.action((snapshot: string, streams: readonly string[], flags: RepositoryMessageFlags) =>
    printStreams(command, { snapshot, streams }, flags, { line: messageLine, json: true }),
  );
}

export function registerRepositoryCat(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("cat")
      .argument("<snapshot>", "", snapshotName)
      .argument("<stream>", "", (name) => streamInRepository(name, undefined)[0])
      .argument("<message>")
      .summary("write one payload, value or object to stdout")
      .description(
        "Writes the raw payload of the message with this sequence number to stdout. For a KV bucket or object store, you can\n" +
          "specify a key or object name instead.",
      )
      .addOption(flagOption("at"))
      .addOption(flagOption("isKey"))
      .addOption(flagOption("revision", "read this revision of the key or object; with latest, search all backups"))
      .addOption(jsonOption("print the whole message as JSON")),
  );
  command.addHelpText(
    "after",
    examples(
      "cat latest ORDERS 4711 | jq .",
      "cat latest KV_users alice --at 2026-12-18T03:10:00Z",
      "cat latest KV_users alice --revision 7",
      "cat latest OBJ_reports june.pdf > june.pdf",
    ),
  );
  command.action((snapshot: string, stream: string, text: string, flags: RepositoryMessageFlags) =>
    performCommand<void, FoundValue>(command, {
      endsWithReader: true,
      call: async (context) => {
        const { selectStreams } = await import("../../source/select-streams.ts");
        const { streamSource } = await import("../../source/repository-source.ts");
        const { readValue } = await import("../../archive/read/read-value.ts");
        const repository = await openRepositoryFromFlags(flags);
        for (const state of await selectStreams(repository, { snapshot, at: flags.at, streams: [stream] })) {
          if (flags.revision !== undefined) {
            const { keyOf } = await import("../../repository/snapshots/latest-entries.ts");
            const { readRevision } = await import("../../source/find-message.ts");
            const wanted = { id: parseMessageId(flags.revision), name: text };
            const searchesAll = snapshot === "latest" && !flags.at;
            const value = await readRevision(context, repository, state, { ...wanted, searchesAll });
            await context.onEvent({ ...value, fields: streamContextJson(keyOf(state.entry), shownNames()) });
            continue;
          }
          const source = await streamSource(repository, state);
          printWarnings(toStreamWarnings(source.name, source.warnings));
          const fields = { ...fieldsOf(source), ...(source.warnings.length > 0 ? { warnings: source.warnings } : {}) };
          await context.onEvent({ ...(await readValue(context, source, wantedValue(text, flags))), fields });
        }
      },
      renderer: valueRenderer,
    }),
  );
}

const addSnapshotArguments = (command: Command): Command =>
  command
    .argument("<snapshot>", "", snapshotName)
    .argument("[streams...]", "", streamInRepository)
    .addOption(flagOption("at"));

/** Prints messages of streams at one moment, with the stream's name above them if there can be several. */
export function printStreams(
  command: Command,
  { snapshot, streams }: { readonly snapshot: string; readonly streams: readonly string[] },
  flags: RepositoryMessageFlags,
  { bucket, line, ...settings }: ListStyle,
): Promise<void> {
  const expired: StreamName[] = [];
  return performCommand<void, Listing>(command, {
    ...settings,
    endsWithReader: true,
    validate: () => refuseEmptyRange(selectionFromFlags(flags) ?? {}),
    call: async (context) => {
      const repository = await openRepositoryFromFlags(flags);
      const { findStreams } = await import("../../source/select-streams.ts");
      const { streamSource } = await import("../../source/repository-source.ts");
      const wanted = { select: selectionFromFlags(flags), limit: flags.limit, bucket };
      const onExpired = (skipped: readonly StreamName[]): void => void expired.push(...skipped);
      const states = await findStreams(repository, { snapshot, at: flags.at, streams, onExpired });
      printExpired(expired);
      await beginExport(repository, states, "Exported messages as JSON");
      for (const state of states) {
        const source = await streamSource(repository, state);
        const heading = streams.length === 1 ? undefined : source.name;
        printWarnings(toStreamWarnings(source.name, source.warnings));
        await context.onEvent({
          content: contentOf(context, { source, ...wanted }),
          heading,
          fields: fieldsOf(source),
        });
      }
    },
    exitCode: () => exitCodeOfExpired(expired),
    renderer: listingRenderer(line, flags.base64),
  });
}

/** What each JSON document says of its stream. */
const fieldsOf = ({ name, warnings }: StreamSource): ContextJson => ({
  ...streamContextJson(name, shownNames()),
  ...(warnings.length > 0 && { exact: false }),
});
