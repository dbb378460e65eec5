import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type EntryKind, entryKinds, type HistoryEntry } from "../../maintenance/history/history-entries.ts";
import type { StreamName } from "../../repository/daily/daily-record.ts";
import type { OfSite } from "../../repository/repository.ts";
import { readOnlyStore } from "../../repository/store/guarded-store.ts";
import { entryJson } from "../../results/history-json.ts";
import { addFlags, flagOption } from "../options/flag-option.ts";
import { checkPeriod, type HistoryFlags, streamFilter, streamFilterHelp } from "../options/history-options.ts";
import { openSites } from "../options/open-sites.ts";
import { addRepositoryOptions, examples } from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { renderLog, warnOfUnreadable } from "../output/log-report.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { shownNames } from "../output/shown-names.ts";
import { performCommand } from "../perform-command.ts";

interface Flags extends HistoryFlags {
  readonly kind?: readonly string[];
}

export function registerLog(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("log")
      .summary("show who restored, deleted or changed what")
      .description(
        "Shows the audit log, oldest first: every restore, deletion, export and other change that Relight made, and every\n" +
          "accident that a backup detected. Verifications are shown only if they failed, or with --kind.\nEntries are kept for 400 days, and are included in copies.",
      ),
  );
  addFlags(command, ["since", "until"])
    .addOption(flagOption("stream", streamFilterHelp))
    .addOption(flagOption("kind", `only show these kinds: ${entryKinds.join(", ")}`))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("log --since 7d", "log --stream ORDERS", "log --kind forget,prune --json") +
        "\nExit codes: 0 success, 3 some entries are unreadable, 10 repository not found, 12 wrong password.\n",
    );
  command.action((flags: Flags) =>
    performCommand(command, {
      endsWithReader: true,
      validate: () => checkPeriod(flags),
      call: () => readLog(flags),
      exitCode: ({ unreadable }) => (unreadable.length > 0 ? ExitCode.incomplete : ExitCode.ok),
      renderer: {
        text: ({ entries, repositoryId }) => printText(renderLog(entries, { repositoryId, foldsRoutine: !flags.kind })),
        json: ({ entries, unreadable }, exitCode) =>
          printSummary("log", exitCode, {
            entries: entries.map((entry) => entryJson(entry, shownNames())),
            unreadable,
          }),
        remarks: ({ unreadable }) => warnOfUnreadable(unreadable),
      },
    }),
  );
}

/** Throws USAGE. */
function wantedKinds({ kind }: Flags): readonly EntryKind[] {
  if (!kind) return entryKinds;
  return kind.map((typed) => {
    const known = entryKinds.find((candidate) => candidate === typed);
    if (known) return known;
    throw new RelightError("USAGE", `invalid value "${typed}" for ${Flag.kind}`, {
      hint: `Use one of: ${entryKinds.join(", ")}.`,
    });
  });
}

async function readLog(flags: Flags) {
  const kinds = wantedKinds(flags);
  const { HistoryReader } = await import("../../maintenance/history/read-history.ts");
  // The configuration file names one site, but a restore into another one must not go unseen.
  const { whole, sites, areMany } = await openSites({ ...flags, siteSigns: undefined }, { wrap: readOnlyStore });
  const all: (HistoryEntry & { readonly site: string | undefined })[] = [];
  const unreadable: string[] = [];
  for (const repository of sites) {
    const history = await new HistoryReader(repository).read(flags, kinds);
    for (const entry of history.entries) all.push({ ...entry, site: areMany ? repository.site.name : undefined });
    unreadable.push(...history.unreadable);
  }
  const isRoutine = ({ kind, result }: HistoryEntry): boolean => kind === "verification" && result === "ok";
  const entries = all.filter((entry) => flags.kind || !isRoutine(entry)).sort((a, b) => a.at.localeCompare(b.at));
  const repositoryId = whole.config.id;
  if (!flags.stream) return { entries, unreadable, repositoryId };
  const known = [...all.flatMap(({ streams }) => streams), ...(await backedUpStreams(sites))];
  const isWanted = streamFilter(flags.stream, known);
  const narrowed = entries.map((entry) => ({ ...entry, streams: entry.streams.filter(isWanted) }));
  return { entries: narrowed.filter(({ streams }) => streams.length > 0), unreadable, repositoryId };
}

async function backedUpStreams(sites: readonly OfSite[]): Promise<readonly StreamName[]> {
  const { latestEntries } = await import("../../repository/snapshots/latest-entries.ts");
  return (await Array.fromAsync(sites, async (site) => [...(await latestEntries(site)).values()])).flat();
}
