import type { Command } from "commander";
import type { RepositoryStats } from "../../maintenance/inspect/repository-stats.ts";
import { statsJson } from "../../results/repository-json.ts";
import { countText, formatBytes, groupDigits, shortCommaList, timeText } from "../../text/text.ts";
import { flagOption } from "../options/flag-option.ts";
import { openRepository } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { renderSections } from "../output/stream-details.ts";
import { renderTable } from "../output/table.ts";
import { performCommand } from "../perform-command.ts";

interface Flags extends RepositoryFlags {
  readonly limit: number;
}

export function registerRepositoryStats(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("stats")
      .summary("show what a repository holds, and how it grows")
      .description(
        "Shows the original and stored size of the snapshots, the repository's growth, the space that a prune would free, the\n" +
          "size and daily growth of the largest streams, and how many deleted messages are still stored. The messages themselves are not read.",
      )
      .addOption(flagOption("limit", "show this many streams").default(10))
      .addOption(jsonOption("one JSON document on stdout, with all streams")),
  );
  command.addHelpText("after", examples("stats -r /backups/nats"));
  command.action((flags: Flags) =>
    performCommand(command, {
      endsWithReader: true,
      call: async ({ signal }) => {
        const { repositoryStats } = await import("../../maintenance/inspect/repository-stats.ts");
        const repository = await openRepository(flags);
        return { address: repository.store.address, stats: await repositoryStats(repository, signal) };
      },
      renderer: {
        text: ({ address, stats }) => printText(renderStats(address, stats, flags.limit)),
        json: ({ stats }, exitCode) => printSummary("stats", exitCode, statsJson(stats)),
      },
    }),
  );
}

function deletedRows({ deleted, streams }: RepositoryStats): readonly (readonly [string, string])[] {
  const { restorable, leftOver, unlistedBytes, unlistedSince, unfinishedBytes, keptStreams, heldSnapshots } = deleted;
  const most = streams.filter((one) => one.deleted > 0).sort((a, b) => b.deleted - a.deleted);
  const rows: readonly (readonly [string, string | false])[] = [
    ["Deleted Messages", groupDigits(restorable + leftOver)],
    ["Of Streams", most.length > 0 && shortCommaList(most.map((one) => `${one.stream} (${groupDigits(one.deleted)})`))],
    ["Restorable", restorable > 0 && `${groupDigits(restorable)}, until their snapshots and moments are forgotten`],
    ["Left Over", leftOver > 0 && `${groupDigits(leftOver)} beside other messages, until a repack and a prune`],
    [
      "Not Counted",
      unlistedSince !== undefined &&
        `${formatBytes(unlistedBytes)} that no snapshot lists may hold more. The oldest of it was stored on ${timeText(unlistedSince)}`,
    ],
    ["Unfinished Runs", unfinishedBytes > 0 && `keep ${formatBytes(unfinishedBytes)} of that from a prune`],
    ["Until Released", keptStreams.length > 0 && `earlier backups of ${shortCommaList(keptStreams)}`],
    ["Held Snapshots", heldSnapshots.length > 0 && shortCommaList(heldSnapshots)],
  ];
  return rows.flatMap(([label, value]) => (value ? [[label, value] as const] : []));
}

function renderStats(address: string, stats: RepositoryStats, limit: number): string {
  const { snapshots, streams, added, fullBytes, bytes, storedBytes, spareBytes, packs, log } = stats;
  const [first, last] = [snapshots[0], snapshots.at(-1)].map((id) => id?.replace(/\..*/, ""));
  const ratio = storedBytes > 0 ? `, ${(fullBytes / storedBytes).toFixed(1)} times as much` : "";
  const overview = renderSections(`Repository ${address}`, [
    [
      "Content",
      [
        [
          "Snapshots",
          snapshots.length > 1 ? `${groupDigits(snapshots.length)}, ${first} to ${last}` : (first ?? "none"),
        ],
        ["Streams", groupDigits(streams.length)],
        ["Messages", `${formatBytes(bytes)}, each counted once`],
        ["Stored", `${formatBytes(storedBytes)} in ${countText(packs, "pack")}`],
        ["As Full Copies", `${formatBytes(fullBytes)}${ratio}`],
        ["A Prune Frees", formatBytes(spareBytes)],
        ...(log
          ? [["Followed Changes", `${formatBytes(log.bytes)} more, in ${countText(log.objects, "object")}`] as const]
          : []),
      ],
    ],
    ["Deleted on the server, and still stored", deletedRows(stats)],
    [
      "Added until the last snapshot",
      [
        ["In a Day", formatBytes(added.day)],
        ["In a Week", formatBytes(added.week)],
        ["In 30 Days", formatBytes(added.month)],
      ],
    ],
  ]);
  return `${overview}\n${renderStreams(streams, limit)}`;
}

function renderStreams(streams: RepositoryStats["streams"], limit: number): string {
  const rowOf = (name: string, group: RepositoryStats["streams"]): readonly string[] => {
    const sum = (field: "messages" | "lastBackupBytes" | "totalBytes" | "dailyGrowthBytes"): number =>
      group.reduce((total, stream) => total + (stream[field] ?? 0), 0);
    const sizes = [sum("lastBackupBytes"), sum("totalBytes")].map(formatBytes);
    const hasGrowth = group.some(({ dailyGrowthBytes }) => dailyGrowthBytes !== undefined);
    return [name, groupDigits(sum("messages")), ...sizes, hasGrowth ? formatBytes(sum("dailyGrowthBytes")) : "unknown"];
  };
  const rows = streams.slice(0, limit).map((stream) => rowOf(stream.stream, [stream]));
  const rest = streams.slice(limit);
  if (rest.length > 0) rows.push(rowOf(countText(rest.length, "other stream"), rest));
  return renderTable(["Largest Streams", "Messages", { title: "Bytes", dropOrder: 1 }, "Stored", "Daily Growth"], rows);
}
