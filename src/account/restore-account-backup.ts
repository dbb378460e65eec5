import { basename } from "node:path";
import { passedOverNotes, readAccountBackup } from "../archive/read-backup.ts";
import { isConfigurationLayout, readConfiguration } from "../archive/read-configuration.ts";
import { storeNotes } from "../archive/store-directory.ts";
import { Flag } from "../hints/flag.ts";
import type { Session } from "../jetstream/session.ts";
import { lossReportOf } from "../restore/job/restore-result.ts";
import type { RunWords } from "../restore/journal/run-record.ts";
import { failedReport, joinReports, type LossReport, uncheckedReport } from "../restore/plan/loss-report.ts";
import { type RestoreEvent, restoreDirectories, type SourcesRequest } from "../restore/restore-sources.ts";
import type { StreamRestoreResult } from "../restore/restore-streams.ts";
import { directorySources } from "../source/directory-source.ts";
import type { EventContext } from "../system/context.ts";
import { type ConfigurationRestoreResult, restoreConfiguration } from "./restore-configuration.ts";
import {
  configurationSources,
  type UpdateResult,
  type UpdateSource,
  type UpdateStreamsOptions,
  updateSources,
  updateStreams,
} from "./update-streams.ts";

export type UnreadableBackup = Awaited<ReturnType<typeof readAccountBackup>>["failures"][number];

export interface AccountBackupRequest {
  readonly path: string;
  readonly words: RunWords;
  readonly options: Omit<SourcesRequest, "sources">;
  /** If set, the streams that exist are edited in place, and only the others are restored. */
  readonly update?: Required<Pick<UpdateStreamsOptions, "agree">> | undefined;
}

export type AccountBackupEvent =
  | RestoreEvent
  /** A sentence about the backup. */
  | { readonly kind: "note"; readonly text: string }
  | { readonly kind: "unreadable"; readonly failure: UnreadableBackup }
  | { readonly kind: "configured"; readonly configured: ConfigurationRestoreResult | UpdateResult };

export interface RestoredAccountBackup {
  /** `configuration`: the files of the older nats CLI. */
  readonly layout: "directories" | "configuration";
  readonly unreadable: readonly UnreadableBackup[];
  readonly configured: readonly (ConfigurationRestoreResult | UpdateResult)[];
  readonly results: readonly StreamRestoreResult[];
  /** Undefined if no stream was restored from its messages. */
  readonly lossReport: LossReport | undefined;
}

/** Restores the backup directory of an account, in either layout. Throws what reading it and `restoreSources` throw. */
export async function restoreAccountBackup(
  context: EventContext<AccountBackupEvent>,
  session: Session,
  { path, words, options, update }: AccountBackupRequest,
): Promise<RestoredAccountBackup> {
  const { signal, onEvent = () => {} } = context;
  const tell = (texts: readonly string[]): void => {
    for (const text of texts) onEvent({ kind: "note", text });
  };
  const onResult = (configured: ConfigurationRestoreResult | UpdateResult): void =>
    onEvent({ kind: "configured", configured });
  const updateExisting = async (sources: () => readonly UpdateSource[]): Promise<readonly UpdateResult[]> =>
    update
      ? await updateStreams(session, sources(), {
          ...options.choices,
          agree: update.agree,
          dryRun: options.choices.dryRun ?? false,
          signal,
          onResult,
        })
      : [];
  if (await isConfigurationLayout(path)) {
    onEvent({ kind: "recorded", times: words.times, continues: undefined });
    const { streams, notes } = await readConfiguration(path);
    tell(notes);
    const updated = await updateExisting(() => configurationSources(streams));
    // Each stream is a call of its own, so there is no plan of all that a merge could ask about.
    const { agree: _agree, ...unasked } = options;
    const reports: LossReport[] = [];
    const restored = await restoreConfiguration(session, {
      ...unasked,
      from: path,
      streams: without(streams, updated),
      signal,
      onEvent: (event) => onEvent({ kind: "stream", event }),
      onResult,
      onLossReport: (report) => reports.push(report),
    });
    const others = restored.flatMap(({ stream, status }) => {
      if (status === "failed") return failedReport(stream);
      return status === "skipped" ? uncheckedReport(stream) : [];
    });
    const lossReport = reports.length > 0 ? joinReports([...reports, ...others]) : undefined;
    return { layout: "configuration", unreadable: [], configured: [...updated, ...restored], results: [], lossReport };
  }
  const { streams, failures, passedOver } = await readAccountBackup(path);
  const ofStore = storeNotes(path, streams);
  tell([...passedOverNotes(passedOver), ...ofStore]);
  if (update && ofStore.length > 0) tell([`${Flag.updateStreams} requires a backup, not a server's store directory.`]);
  for (const failure of failures) onEvent({ kind: "unreadable", failure });
  const updated = await updateExisting(() => updateSources(streams));
  const sources = directorySources(without(streams, updated));
  const results = await restoreDirectories(context, session, { ...options, words, sources, from: path });
  const report = lossReportOf(results);
  const lossReport = report && joinReports([report, ...failures.map((one) => failedReport(basename(one.path)))]);
  return { layout: "directories", unreadable: failures, configured: updated, results, lossReport };
}

const without = <Stored extends { readonly stream: string }>(
  streams: readonly Stored[],
  updated: readonly UpdateResult[],
): Stored[] => streams.filter(({ stream }) => !updated.some((result) => result.stream === stream));
