import type { Command } from "commander";
import type { ArchivedMessage } from "../../archive/read/message-source.ts";
import { ExitCode } from "../../errors.ts";
import type { EntryDifference } from "../../maintenance/inspect/compare-buckets.ts";
import type { StreamDifference } from "../../maintenance/inspect/diff-streams.ts";
import { type BucketEntryJson, bucketEntryJson } from "../../results/message-json.ts";
import type { StreamWarning, Summary } from "../../results/summary-json.ts";
import { countText } from "../../text/text.ts";
import { visibleJson } from "../../text/visible-text.ts";
import { snapshotName } from "../options/moments.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { streamInRepository } from "../options/values.ts";
import { entryLine, messageLine } from "../output/message-lines.ts";
import { printSummary, printText, printWarnings, writeEach } from "../output/print-text.ts";
import { printMessages } from "../print-messages.ts";
import { runCommand } from "../run-command.ts";

interface Flags extends RepositoryFlags {
  readonly messages?: boolean;
  readonly json?: boolean;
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
        "Shows the streams that differ: how many messages were added and removed, and the changes of settings and consumers. If you name\n" +
          "streams, it also lists the messages, keys or objects that differ.",
      )
      .option("--messages", "list the messages of a bucket, not its keys or objects")
      .option("--json", "JSON lines on stdout, the last one a summary"),
  );
  command.addHelpText(
    "after",
    `${examples(
      "diff 20261218T173651 latest -r /backups/nats",
      "diff 2026-12-18T03:00:00Z 2026-12-18T04:00:00Z KV_users",
    )}\n+ added, - removed, M changed. The exit code is 0 also when there are differences.\n`,
  );
  command.action(async (a: string, b: string, names: readonly string[], flags: Flags) => {
    await runCommand(command, { endsWithReader: true }, async ({ signal }) => {
      const { diffStreams } = await import("../../maintenance/inspect/diff-streams.ts");
      const repository = await openRepository(flags);
      const streams: Summary<"diff">["streams"][number][] = [];
      const warnings: StreamWarning[] = [];
      const warn = (stream: string, text: string): void => void warnings.push({ stream, text });
      for await (const difference of diffStreams(repository, [a, b], names, warn)) {
        signal.throwIfAborted();
        const { stream, change, added, removed, config, consumers } = difference;
        streams.push({ stream, change, added: added.count, removed: removed.count, config, consumers });
        if (!flags.json) printText(differenceLines(difference));
        if (names.length > 0) await printContent(difference, flags, signal);
      }
      if (flags.json) printSummary("diff", ExitCode.ok, { streams, warnings });
      else {
        if (streams.length === 0)
          printText(`Nothing differs${warnings.length > 0 ? " as far as the backups show" : ""}.\n`);
        printWarnings(warnings);
      }
      return ExitCode.ok;
    });
  });
}

function differenceLines({ stream, change, added, removed, config, consumers }: StreamDifference): string {
  const facts = [
    ...(change === "replaced" ? ["another stream of this name, or set back"] : []),
    ...(added.count > 0 ? [`${countText(added.count, "message")} added`] : []),
    ...(removed.count > 0 ? [`${countText(removed.count, "message")} removed`] : []),
  ];
  const lines = [...config, ...consumers].map((line) => `     ${line}\n`);
  return `${signs[change]}  ${stream}${facts.length > 0 ? `: ${facts.join(", ")}` : ""}\n${lines.join("")}`;
}

/** Lists the messages, keys or objects that differ. */
async function printContent(difference: StreamDifference, flags: Flags, signal: AbortSignal): Promise<void> {
  const { sourceOf } = await import("../../source/repository-source.ts");
  const { bucketKind } = await import("../../archive/read/bucket-content.ts");
  const { stream, before, after, added, removed } = difference;
  const { config } = (after ?? before)?.record ?? {};
  if (config && bucketKind(config) && !flags.messages) {
    const { compareBuckets } = await import("../../maintenance/inspect/compare-buckets.ts");
    const entries = await compareBuckets(before && sourceOf(before), after && sourceOf(after), signal);
    await writeEach(entryLines(stream, entries, flags.json ?? false));
    return;
  }
  for (const [change, reader, only] of [
    ["removed", before, removed],
    ["added", after, added],
  ] as const) {
    if (!reader || only.count === 0) continue;
    const text = (message: ArchivedMessage): string => `   ${signs[change]} ${messageLine(message)}`;
    await printMessages(
      sourceOf(reader, only),
      { json: flags.json ?? false },
      { text, fields: { stream, change }, signal },
    );
  }
}

function* entryLines(stream: string, entries: Iterable<EntryDifference>, json: boolean): Generator<string> {
  for (const { change, entry } of entries) {
    if (json) yield `${visibleJson({ stream, change, ...bucketEntryJson(entry) } satisfies BucketEntryJson)}\n`;
    else yield `   ${signs[change]} ${entryLine(entry)}`;
  }
}
