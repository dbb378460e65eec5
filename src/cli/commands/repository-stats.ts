import type { Command } from "commander";
import type { RepositoryStats } from "../../maintenance/inspect/repository-stats.ts";
import { statsJson } from "../../results/repository-json.ts";
import { countText, formatBytes, groupDigits, shortCommaList, timeText } from "../../text/text.ts";
import { flagOption } from "../options/flag-option.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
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
      .summary("show repository size and growth")
      .description(
        "Shows the original and stored size of the snapshots, repository growth, reclaimable space, the largest streams\n" +
          "and the number of deleted messages that are still stored. Message data is not read.",
      )
      .addOption(flagOption("limit", "number of streams to show").default(10))
      .addOption(jsonOption("print the result as JSON, including all streams")),
  );
  command.addHelpText("after", examples("stats -r /backups/nats"));
  command.action((flags: Flags) =>
    performCommand(command, {
      cachesDataKeys: true,
      endsWithReader: true,
      call: async ({ signal }) => {
        const { repositoryStats } = await import("../../maintenance/inspect/repository-stats.ts");
        const repository = await openRepositoryFromFlags(flags);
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
    ["By Stream", most.length > 0 && shortCommaList(most.map((one) => `${one.stream} (${groupDigits(one.deleted)})`))],
    ["Restorable", restorable > 0 && `${countText(restorable, "message")} (until their backups expire)`],
    ["In Shared Packs", leftOver > 0 && `${countText(leftOver, "message")} (until repacked and pruned)`],
    [
      "Not Counted",
      unlistedSince !== undefined &&
        `${formatBytes(unlistedBytes)} of unreferenced data may contain more (oldest: ${timeText(unlistedSince)})`,
    ],
    [
      "Unfinished Runs",
      unfinishedBytes > 0 && `${formatBytes(unfinishedBytes)} of the unreferenced data cannot be pruned yet`,
    ],
    [
      "Exempt From Retention",
      keptStreams.length > 0 &&
        `earlier backups of ${shortCommaList(keptStreams)} (kept until you run relight release)`,
    ],
    ["Held Snapshots", heldSnapshots.length > 0 && shortCommaList(heldSnapshots)],
  ];
  return rows.flatMap(([label, value]) => (value ? [[label, value] as const] : []));
}

function renderStats(address: string, stats: RepositoryStats, limit: number): string {
  const { snapshots, streams, added, fullBytes, bytes, storedBytes, spareBytes, packs, log } = stats;
  const [first, last] = [snapshots[0], snapshots.at(-1)].map((id) => id?.replace(/\..*/, ""));
  const ratio = storedBytes > 0 ? ` (${(fullBytes / storedBytes).toFixed(1)}x the stored size)` : "";
  const overview = renderSections(`Repository ${address}`, [
    [
      "Content",
      [
        [
          "Snapshots",
          snapshots.length > 1 ? `${groupDigits(snapshots.length)}, ${first} to ${last}` : (first ?? "none"),
        ],
        ["Streams", groupDigits(streams.length)],
        ["Unique Messages", formatBytes(bytes)],
        ["Stored", `${formatBytes(storedBytes)} in ${countText(packs, "pack")}`],
        ["Size as Full Backups", `${formatBytes(fullBytes)}${ratio}`],
        ["Reclaimable", formatBytes(spareBytes)],
        ...(log
          ? [
              [
                "Continuous Backup",
                `${formatBytes(log.bytes)} in ${countText(log.objects, "object")}, in addition to the packs`,
              ] as const,
            ]
          : []),
      ],
    ],
    ["Deleted on the server but still in the repository", deletedRows(stats)],
    [
      "Growth up to the latest snapshot",
      [
        ["Last 24 Hours", formatBytes(added.day)],
        ["Last 7 Days", formatBytes(added.week)],
        ["Last 30 Days", formatBytes(added.month)],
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
