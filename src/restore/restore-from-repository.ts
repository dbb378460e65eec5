import type { Session } from "../jetstream/session.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamName } from "../repository/snapshots/kept-backups.ts";
import type { LostMessages } from "../source/parts-reader.ts";
import type { EventContext } from "../system/context.ts";
import {
  type BackupRequest,
  type ChosenBackups,
  chooseBackups,
  optionsToRestore,
  type SelectedBackups,
} from "./choose/choose-backups.ts";
import { lossReportOf, type StreamRestoreResult } from "./job/restore-result.ts";
import type { LossReport } from "./plan/loss-report.ts";
import { awaitWorkersOf, type RestoreEvent, restoreSources, type SourcesRequest } from "./restore-sources.ts";

export interface RepositoryRestore {
  /** A request, or the choice of a plan that is now carried out. */
  readonly backups: BackupRequest | ChosenBackups;
  /** An earlier selection for that request, or a shard's part of it. */
  readonly selected?: SelectedBackups | undefined;
  /** These take precedence over the options that follow from the chosen backups. */
  readonly options: Omit<SourcesRequest, "sources">;
  /** Awaited before anything is planned. */
  readonly onChosen?: ((chosen: ChosenBackups) => unknown) | undefined;
  /** If set, damaged messages are left out, and reported here. */
  readonly onLost?: ((lost: LostMessages) => void) | undefined;
  /** Replaces the question of `options` if a merge would create a stream that may only have failed to load. */
  readonly agreeToOverwrite?: (() => Promise<boolean>) | undefined;
  /** The caller restores more streams, and waits for all their workers at its end. */
  readonly defersWorkers?: boolean | undefined;
}

export interface RestoredFromRepository {
  readonly chosen: ChosenBackups;
  readonly results: readonly StreamRestoreResult[];
  /** The streams that were left out, because their backups have expired. */
  readonly expired: readonly StreamName[];
  readonly lossReport: LossReport | undefined;
}

/**
 * The entry point of every restore, merge and undo from a repository into one account, so that all interfaces use the
 * same backups for the same loss. Throws what `chooseBackups` and `restoreSources` throw.
 */
export async function restoreFromRepository(
  context: EventContext<RestoreEvent>,
  session: Session,
  repository: Repository,
  restore: RepositoryRestore,
): Promise<RestoredFromRepository> {
  const { backups, options, agreeToOverwrite } = restore;
  const chosen = "states" in backups ? backups : await chooseBackups(repository, session, backups, restore.selected);
  await restore.onChosen?.(chosen);
  const opened = await restoreSources(context, session, {
    ...(await optionsToRestore(repository, chosen, restore.onLost)),
    ...options,
    ...(chosen.maybeNotLoaded.length > 0 && agreeToOverwrite && { agree: agreeToOverwrite }),
    choices: { ...chosen.choices, ...options.choices, append: options.choices.append ?? chosen.choices.append },
  });
  const results = restore.defersWorkers ? opened : await awaitWorkersOf(context, opened);
  return { chosen, results, expired: chosen.selected.expired ?? [], lossReport: lossReportOf(results) };
}
