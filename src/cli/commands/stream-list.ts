import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import { byBucketName } from "../../jetstream/by-bucket-name.ts";
import type { StreamList } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { unfinishedRestores, unfinishedWithConsumers } from "../../jetstream/unfinished-restore.ts";
import { formatBytes, groupDigits, shortNameList } from "../../text/text.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { jsonOption } from "../options/shared-options.ts";
import { streamName } from "../options/values.ts";
import type { Column } from "../output/fit-columns.ts";
import { printJson, printMessage, printText, writeStdout } from "../output/print-text.ts";
import { renderStreamInfo } from "../output/stream-details.ts";
import { renderTable } from "../output/table.ts";
import { printUnfinished } from "../output/unfinished-restores.ts";
import { performCommand } from "../perform-command.ts";
import { withSession } from "../run-command.ts";

const columns: readonly Column[] = [
  { title: "Name" },
  { title: "Storage", dropOrder: 2 },
  { title: "Replicas", dropOrder: 4 },
  { title: "Consumers", dropOrder: 1 },
  { title: "Messages" },
  { title: "Size" },
  { title: "Last Sequence", dropOrder: 3 },
];

export function registerStreamList(parent: Command): void {
  const command = parent
    .command("ls")
    .aliases(["list", "l"])
    .summary("list the account's streams")
    .description("Lists the account's streams. Exits with code 3 if a stream is not responding.")
    .addOption(jsonOption())
    .addOption(flagOption("names"))
    .addHelpText(
      "after",
      "\nExamples:\n  relight stream ls\n  relight stream ls --context prod --json | jq '.streams[].config.name'\n",
    );
  addConnectionOptions(command).action((flags: { readonly names?: boolean }) =>
    performCommand(command, {
      call: (context) =>
        withSession(context, {}, async ({ session }) => {
          const { streams, missing, offline } = await session.api.streams();
          streams.sort((a, b) => a.config.name.localeCompare(b.config.name));
          const unfinished = await unfinishedRestores(session.api, streams);
          return { list: { streams, missing, offline, unfinished }, session };
        }),
      exitCode: ({ list }) => (list.missing.length > 0 ? ExitCode.incomplete : ExitCode.ok),
      renderer: {
        text: ({ list, session }) => (flags.names ? printNames(list) : printStreams(list, session)),
        json: ({ list }) => printJson(list),
        remarks: ({ list }) => printUnfinished(list.unfinished),
      },
    }),
  );
}

function printNames({ streams, missing }: StreamList): Promise<void> {
  const names = [...streams.map(({ config }) => config.name), ...missing].sort();
  return writeStdout(names.map((name) => `${name}\n`).join(""));
}

async function printStreams({ streams, missing, offline }: StreamList, { api }: Session): Promise<void> {
  if (streams.length + missing.length === 0) {
    const { connectedAs, connectedAsText } = await import("../../jetstream/connected-as.ts");
    return printMessage(`The account has no streams (${connectedAsText(await connectedAs(api))}).\n`);
  }
  const rows = streams.map(({ config, state }) => [
    config.name,
    config.storage ?? "file",
    String(config.num_replicas ?? 1),
    groupDigits(state.consumer_count),
    groupDigits(state.messages),
    formatBytes(state.bytes),
    groupDigits(state.last_seq),
  ]);
  for (const name of missing) rows.push([name, "", "", "", "", "", "", "not responding"]);
  await writeStdout(renderTable(missing.length > 0 ? [...columns, "State"] : columns, rows));
  for (const reason of new Set(Object.values(offline))) {
    const unavailable = missing.filter((name) => offline[name] === reason);
    printMessage(`${shortNameList(unavailable)}: ${reason}\n`);
  }
}

export function registerStreamInfo(parent: Command): void {
  const command = parent
    .command("info")
    .argument("<stream>", "", streamName)
    .aliases(["i", "nfo"])
    .summary("show a stream's configuration and state")
    .description("Shows a stream's configuration, state and replicas.")
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n  relight stream info ORDERS\n  relight stream info ORDERS --json | jq .config\n",
    );
  addConnectionOptions(command).action((stream: string) =>
    performCommand(command, {
      call: (context) =>
        withSession(context, {}, async ({ session }) => {
          const info = await byBucketName(session.api, stream, (name) => session.api.streamInfo(name));
          return { ...info, unfinished: await unfinishedWithConsumers(session.api, info) };
        }),
      renderer: {
        text: (info) => printText(renderStreamInfo(info)),
        json: (info) => printJson(info),
        remarks: ({ unfinished }) => printUnfinished(unfinished ? [unfinished] : []),
      },
    }),
  );
}
