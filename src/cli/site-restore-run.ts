import type { Command } from "commander";
import { ExitCode, RelightError } from "../errors.ts";
import type { SiteAccess } from "../jetstream/accounts/site-access.ts";
import { siteOf } from "../jetstream/site-of.ts";
import type { Repository } from "../repository/repository.ts";
import type { Shard } from "../repository/snapshots/shard.ts";
import { findSiteBackup, type SiteRequest } from "../restore/site/find-site-backup.ts";
import type { RestoredSite, RestoreSiteOptions, SiteStreamResult } from "../restore/site/restore-site.ts";
import { selectForShards, siteShard, streamFinder } from "../restore/site/site-shard.ts";
import type { ShardJson } from "../results/summary-json.ts";
import { timeText } from "../text/text.ts";
import { keepMoment, printMoments } from "./options/moments.ts";
import { typedOptions } from "./options/restore-command.ts";
import type { RestoreFlags } from "./options/restore-options.ts";
import type { RestoreShardFlags } from "./options/shard-option.ts";
import type { SiteRestoreFlags } from "./options/site-restore-options.ts";
import { printMessage } from "./output/print-text.ts";
import { endRestore, joinRestore } from "./run-restore-shard.ts";

type Flags = RestoreFlags & SiteRestoreFlags & RestoreShardFlags;

interface Start extends Omit<SiteRequest, "words"> {
  readonly command: Command;
  readonly access: SiteAccess;
  readonly repository: Repository;
  readonly signal: AbortSignal;
}

/** One run of a site's restore, alone or as a shard, and what it leaves to a later one. */
export interface SiteRestoreRun extends AsyncDisposable {
  readonly options: Pick<RestoreSiteOptions, "backup" | "continues" | "part">;
  /** Set if `latest` stops before backups that found the site empty; RFC 3339. */
  readonly lostAt: string | undefined;
  /** Call it before the site is changed. Returns false if the repository cannot be written. */
  begin(): Promise<boolean>;
  report(result: SiteStreamResult): void;
  /** `exitCode`: that of a restore without shards. */
  end(restored: RestoredSite, exitCode: ExitCode): Promise<{ readonly exitCode: ExitCode; readonly shard?: ShardJson }>;
}

/** Chooses the backups, and prints what the command's times mean. */
export const startSiteRestore = (start: Start, flags: Flags): Promise<SiteRestoreRun> =>
  flags.shard ? startShard(start, { ...flags, shard: flags.shard }) : startAlone(start, flags);

async function startAlone({ command, access, repository, ...request }: Start, flags: Flags): Promise<SiteRestoreRun> {
  // As typed, because "2h" is another time in each run.
  const moments = [
    command.args[0] ?? request.snapshot,
    typedOptions(command).find(({ option }) => option.long === "--at")?.value ?? "",
  ];
  const words = [moments, request.streams, flags.ifExists, flags.mapAccount];
  const found = await findSiteBackup(access, repository, { ...request, words });
  const { backup, continues } = found;
  if (continues) for (const word of moments) keepMoment(word, found.at?.toISOString());
  printMoments();
  if (continues) printMessage(`Continuing the restore of ${timeText(continues)}.\n`);
  return {
    options: { backup, continues },
    lostAt: found.lostAt?.toISOString(),
    begin: found.begin,
    report: () => {},
    end: (restored, exitCode) => found.end(restored).then(() => ({ exitCode })),
    [Symbol.asyncDispose]: async () => {},
  };
}

async function startShard(start: Start, flags: Flags & { readonly shard: Shard }): Promise<SiteRestoreRun> {
  const { command, access, repository, signal, ...request } = start;
  await using stack = new AsyncDisposableStack();
  const joined = stack.use(
    await joinRestore(command, repository, flags, {
      snapshot: command.args[0] ?? request.snapshot,
      what: ["all accounts", request.streams, flags.mapAccount],
      site: siteOf({ connection: access.system }),
      findStream: streamFinder(access, signal),
      signal,
      select: () => selectForShards(repository, request),
    }),
  );
  const { report, reportMerged, ...options } = await siteShard(access, repository, joined, request.isMerge);
  const kept = stack.move();
  return {
    options,
    report,
    lostAt: joined.plan.facts.times.lostAt,
    begin: async () => true,
    end: ({ results, failedAccounts }, exitCode) => {
      reportMerged();
      const errors = [...failedAccounts, ...results].flatMap(({ error }) => error ?? []);
      // A lack of room, or a difference in the comparison, is the error of no stream.
      const code = exitCode === ExitCode.cancelled ? "CANCELLED" : "RESTORE_REFUSED";
      if (exitCode !== ExitCode.ok) errors.push(new RelightError(code, "the site is not complete"));
      return endRestore(joined, flags.shard, errors);
    },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
