import { dirname, join } from "node:path";
import { RelightError } from "../errors.ts";
import { parseRfc3339 } from "../formats/rfc3339.ts";
import { streamMatcher } from "../repository/reports/targets.ts";
import { defaultNotesDirectory } from "../restore/pending/note-files.ts";
import { RestoreJournal } from "../restore/pending/restore-journal.ts";
import { type RestoreStreamsOptions, restoreStreams, type StreamRestoreResult } from "../restore/restore-streams.ts";
import { keysPlanText } from "../restore/undo/keys-report.ts";
import { mergePlanText } from "../restore/undo/merge-report.ts";
import { restoreResultJson } from "../results/restore-result-json.ts";
import { didYouMean } from "../text/nearest-name.ts";
import { countText, formatBytes } from "../text/text.ts";
import { confirmMerge } from "./confirm.ts";
import { configuredRepository } from "./options/configured-repository.ts";
import { fixedTime, keepMoment, printMoments } from "./options/moments.ts";
import { typedOptions } from "./options/restore-command.ts";
import { type RestoreFlags, restoreOptionsOf } from "./options/restore-options.ts";
import { printJson, printMessage, printText } from "./output/print-text.ts";
import { printRestoreResult, printRestoreWarnings, restoreReporter } from "./output/restore-report.ts";
import { type SessionContext, showProgress } from "./run-command.ts";
import { tool } from "./version.ts";

/**
 * Finds what a killed run of the same restore has done, and prints the times that this run uses. `what`: its source and
 * its streams. `snapshot`: as it was typed.
 */
export async function openJournal(
  { session, command }: SessionContext,
  what: readonly string[],
  flags: RestoreFlags & { readonly as?: string | undefined },
  snapshot?: string,
): Promise<RestoreJournal> {
  const { ifExists, replicas, cluster, tag, storage, subject, subjectMap, fromSeq, untilSeq, as, liftMaxAge } = flags;
  // As typed, because "2h" is another time in each run.
  const times = typedOptions(command).filter(({ option }) => option.long === "--at" || option.long === "--until-time");
  const restored = [ifExists, replicas, cluster, tag, storage, subject, subjectMap, fromSeq, untilSeq, as, liftMaxAge];
  const keyWith = (write: (word: string) => string): string =>
    JSON.stringify([what.map(write), times.flatMap(({ option, value = "" }) => [option.long, write(value)]), restored]);
  const directory = join(dirname(defaultNotesDirectory()), "restores");
  const journal = await RestoreJournal.open(session.api, directory, keyWith(String));
  const words = {
    at: snapshot,
    ...Object.fromEntries(times.map(({ option, value }) => [option.attributeName(), value])),
  };
  for (const [name, word = ""] of Object.entries(words)) {
    const time = keepMoment(word, journal.times[name]);
    journal.times[name] ??= time;
    journal.hasRelativeTime ||= time !== undefined;
  }
  // Suggested commands have the time itself in place of "2h".
  journal.alsoFor(keyWith(fixedTime));
  printMoments();
  if (journal.continues) {
    printMessage(
      `Continuing the restore of ${journal.continues}, which finished ${countText(journal.finished.size, "stream")}.\n`,
    );
  }
  return journal;
}

export interface RunRestore extends Omit<RestoreStreamsOptions, "tool" | "ifExists"> {
  /** What `--first` calls the account of the streams. */
  readonly account?: string | undefined;
  /** What --until-time meant in an earlier run, or to another shard. RFC 3339. */
  readonly untilTime?: string | undefined;
}

/** Restores as the flags say, and prints the progress and each stream's result. Throws USAGE. */
export async function runRestore(
  { command, session, signal, pending }: SessionContext,
  flags: RestoreFlags,
  { account = "", priority = () => 0, untilTime: pinned, ...options }: RunRestore,
): Promise<StreamRestoreResult[]> {
  const { json = false, dryRun, parallel, first = [] } = flags;
  const matchers = first.map((pattern) => {
    const fits = streamMatcher([pattern]);
    // A pattern may mean streams of another shard.
    if (options.isPart || options.sources.some(({ stream }) => fits({ account, stream }))) return fits;
    throw new RelightError(
      "USAGE",
      `--first ${pattern} fits none of the streams to restore${didYouMean(pattern, options.sources)}`,
      {
        hint: "Give the name of a stream, or a pattern such as 'KV_*'.",
      },
    );
  });
  const untilTime = parseRfc3339(pinned ?? "") ?? flags.untilTime;
  using progress = showProgress(flags);
  const isJob = new Set(options.sources.map(({ stream }) => stream)).size > 1 && !dryRun;
  const printed: StreamRestoreResult[] = [];
  return await restoreStreams(session, {
    safetyDirectory: flags.safetyDir,
    ...restoreOptionsOf({ ...flags, untilTime }),
    ...options,
    pending,
    tool,
    signal,
    dryRun,
    parallel,
    recordIn: options.repository || dryRun ? undefined : await configuredRepository(command),
    onUnrecorded: (warning) => {
      progress.clear();
      printMessage(`warning: ${warning}\n`);
    },
    priority: (source) => {
      const place = matchers.findIndex((fits) => fits({ account, stream: source.stream }));
      return place < 0 ? priority(source) : Number.MAX_SAFE_INTEGER - place;
    },
    agree: async (plans) => {
      progress.clear();
      for (const plan of json ? [] : plans) {
        if (plan.merge) printText(mergePlanText(plan, plan.merge));
        if (plan.keys) printText(keysPlanText(plan, plan.keys));
      }
      return flags.yes === true || (await confirmMerge(plans, signal));
    },
    onEvent: restoreReporter(progress, json, isJob),
    onProgress: ({ streams, totalStreams, bytes, totalBytes }) => {
      if (!isJob || json) return;
      const note = `${streams}/${totalStreams} streams, ${formatBytes(bytes)} of ${formatBytes(totalBytes)}`;
      progress.update({ label: "", phase: "restoring", done: bytes, total: totalBytes, note });
    },
    onResult: (result) => {
      progress.clear();
      if (json) printJson({ type: "result", ...restoreResultJson(result) });
      else printRestoreResult(result, { isPlanShown: true });
      if (!json) printed.push(result);
      options.onResult?.(result);
    },
  }).finally(() => {
    progress.clear();
    printRestoreWarnings(printed);
  });
}
