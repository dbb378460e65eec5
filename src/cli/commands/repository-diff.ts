import type { Command } from "commander";
import type { EntryDifference } from "../../maintenance/inspect/compare-buckets.ts";
import type { StreamDifference } from "../../maintenance/inspect/diff-streams.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { expiredJson } from "../../results/expired-json.ts";
import { type BucketEntryJson, bucketEntryJson } from "../../results/message-json.ts";
import type { StreamWarning, Summary } from "../../results/summary-json.ts";
import { countText } from "../../text/text.ts";
import { visibleJson } from "../../text/visible-text.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { jsonLinesOption } from "../options/shared-options.ts";
import { streamInRepository } from "../options/values.ts";
import { exitCodeOfExpired, printExpired } from "../output/left-out.ts";
import { entryLine, messageLine } from "../output/message-lines.ts";
import type { Listing } from "../output/print-content.ts";
import { ContentPrinter, contentOf, printContentJson } from "../output/print-content.ts";
import { printSummary, printText, printWarnings, writeEach } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";

interface Flags extends RepositoryFlags {
  readonly messages?: boolean;
}

const signs = { added: "+", removed: "-", changed: "M", replaced: "M" } as const;

export function registerRepositoryDiff(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("diff")
      .argument("<a>", "", snapshotName)
      .argument("<b>", "", snapshotName)
      .argument("[streams...]", "", streamInRepository)
      .summary("show what changed between two snapshots or times")
      .description(
        "Shows the number of added and removed messages, and the configuration and consumer changes, for each stream. If you\n" +
          "specify streams, it also lists the messages, keys or objects that changed.",
      )
      .addOption(flagOption("messages", "for a KV bucket or object store, list messages instead of keys or objects"))
      .addOption(jsonLinesOption()),
  );
  command.addHelpText(
    "after",
    `${examples(
      "diff 20261218T173651 latest -r /backups/nats",
      "diff 2026-12-18T03:00:00Z 2026-12-18T04:00:00Z KV_users",
    )}\n+ added, - removed, M changed. The exit code is 0 even if there are differences.\n`,
  );
  command.action((a: string, b: string, names: readonly string[], flags: Flags) =>
    performCommand<Differences, DiffEvent>(command, {
      endsWithReader: true,
      call: async (context) => {
        const { diffStreams } = await import("../../maintenance/inspect/diff-streams.ts");
        const repository = await openRepositoryFromFlags(flags);
        const streams: Differences["streams"][number][] = [];
        const warnings: StreamWarning[] = [];
        const warn = (stream: string, text: string): void => void warnings.push({ stream, text });
        const expired: StreamName[] = [];
        const skip = (skipped: readonly StreamName[]): void => void expired.push(...skipped);
        for await (const difference of diffStreams(repository, [a, b], names, warn, skip)) {
          context.signal.throwIfAborted();
          const { stream, change, added, removed, config, consumers } = difference;
          streams.push({ stream, change, added: added.count, removed: removed.count, config, consumers });
          context.onEvent({ kind: "stream", difference });
          if (names.length > 0) await listDifference(context, difference, flags);
        }
        return { streams, warnings, expired };
      },
      exitCode: ({ expired }) => exitCodeOfExpired(expired),
      renderer: diffRenderer,
    }),
  );
}

type Differences = {
  readonly streams: Summary<"diff">["streams"];
  readonly warnings: readonly StreamWarning[];
  readonly expired: readonly StreamName[];
};

type DiffEvent =
  | { readonly kind: "stream"; readonly difference: StreamDifference }
  | { readonly kind: "entries"; readonly stream: string; readonly entries: Iterable<EntryDifference> }
  | ({ readonly kind: "messages"; readonly change: "added" | "removed" } & Listing);

/** Lists the messages, keys or objects that differ. */
async function listDifference(
  context: CommandContext<DiffEvent>,
  difference: StreamDifference,
  flags: Flags,
): Promise<void> {
  const { toMessageSource } = await import("../../source/repository-source.ts");
  const { bucketKind } = await import("../../archive/read/bucket-content.ts");
  const { stream, before, after, added, removed } = difference;
  const { config } = (after ?? before)?.record ?? {};
  if (config && bucketKind(config) && !flags.messages) {
    const { compareBuckets } = await import("../../maintenance/inspect/compare-buckets.ts");
    const entries = await compareBuckets(
      before && { all: toMessageSource(before), own: toMessageSource(before, removed) },
      after && { all: toMessageSource(after), own: toMessageSource(after, added) },
      context.signal,
    );
    await context.onEvent({ kind: "entries", stream, entries });
    return;
  }
  for (const [change, reader, only] of [
    ["removed", before, removed],
    ["added", after, added],
  ] as const) {
    if (!reader || only.count === 0) continue;
    const content = contentOf(context, { source: toMessageSource(reader, only) });
    await context.onEvent({ kind: "messages", change, content, fields: { stream, change } });
  }
}

const diffRenderer: Renderer<Differences, DiffEvent> = {
  eventText: (event) => {
    switch (event.kind) {
      case "stream":
        return printText(differenceLines(event.difference));
      case "entries":
        return writeEach(entryLines(event.entries));
      case "messages":
        return new ContentPrinter().text(event, (one) => `   ${signs[event.change]} ${messageLine(one)}`);
    }
  },
  eventJson: (event) => {
    if (event.kind === "stream") return;
    return event.kind === "messages" ? printContentJson(event) : writeEach(entryDocuments(event.stream, event.entries));
  },
  text: ({ streams, warnings, expired }) => {
    if (streams.length === 0)
      printText(`No differences found${warnings.length + expired.length > 0 ? " in the available backups" : ""}.\n`);
    printWarnings(warnings);
  },
  json: ({ expired, ...differences }, exitCode) =>
    printSummary("diff", exitCode, { ...differences, ...expiredJson(expired) }),
  remarks: ({ expired }) => printExpired(expired),
};

function differenceLines({ stream, change, added, removed, config, consumers }: StreamDifference): string {
  const facts = [
    ...(change === "replaced" ? ["recreated or rolled back"] : []),
    ...(added.count > 0 ? [`${countText(added.count, "message")} added`] : []),
    ...(removed.count > 0 ? [`${countText(removed.count, "message")} removed`] : []),
  ];
  const lines = [...config, ...consumers].map((line) => `     ${line}\n`);
  return `${signs[change]}  ${stream}${facts.length > 0 ? `: ${facts.join(", ")}` : ""}\n${lines.join("")}`;
}

function* entryLines(entries: Iterable<EntryDifference>): Generator<string> {
  for (const { change, entry } of entries) yield `   ${signs[change]} ${entryLine(entry)}`;
}

function* entryDocuments(stream: string, entries: Iterable<EntryDifference>): Generator<string> {
  for (const { change, entry } of entries) {
    yield `${visibleJson({ stream, change, ...bucketEntryJson(entry) } satisfies BucketEntryJson)}\n`;
  }
}
