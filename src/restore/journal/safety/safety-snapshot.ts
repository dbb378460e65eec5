import { backupToRepository } from "../../../backup/repository/backup-to-repository.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { Session } from "../../../jetstream/session.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import { type History, openHistory, readOnly } from "../../../source/merge/history.ts";
import { drain } from "../../../source/read-edited.ts";
import { RepositorySource } from "../../../source/repository-source.ts";
import { plainState } from "../../../source/stream-state.ts";
import type { Context } from "../../../system/context.ts";

export interface SnapshotOptions extends Context {
  readonly tool: string;
  readonly beforeReplacing?: true | undefined;
}

/** Live streams in a snapshot. */
export interface SafetySnapshot {
  readonly id: string;
  readonly entries: ReadonlyMap<string, StreamEntry>;
}

/**
 * Saves streams that a restore is about to change. `latest` does not mean this snapshot, and the caller holds it. Throws
 * as {@link backUpRestored} does.
 */
export function takeSafetySnapshot(
  repository: Repository,
  session: Session,
  listed: readonly StreamInfo[],
  options: SnapshotOptions,
): Promise<SafetySnapshot> {
  return backUp(repository, session, listed, { ...options, isSafety: true });
}

/**
 * Backs up streams that a restore has changed, so that `latest` has the result. Throws what a backup throws, also if
 * only one stream fails.
 */
export async function backUpRestored(
  repository: Repository,
  session: Session,
  listed: readonly StreamInfo[],
  options: SnapshotOptions,
): Promise<void> {
  await backUp(repository, session, listed, options);
}

/** It says nothing of the account's other streams. */
async function backUp(
  repository: Repository,
  session: Session,
  listed: readonly StreamInfo[],
  options: SnapshotOptions & { readonly isSafety?: true },
): Promise<SafetySnapshot> {
  const { snapshot, results } = await backupToRepository(repository, session, { ...options, listed });
  const entries = results.map((result) => {
    if (result.status === "failed") throw result.error;
    return [result.stream, result.entry] as const;
  });
  return { id: snapshot.id, entries: new Map(entries) };
}

/** Reads and verifies the messages of a stream after a sequence. Throws the repository's read errors. */
export async function readBackSnapshot(
  repository: Repository,
  { entries }: SafetySnapshot,
  stream: string,
  after = 0,
): Promise<History> {
  const history = await openHistory(new RepositorySource(repository, plainState(entries.get(stream) as StreamEntry)));
  await drain(readOnly(history.source, history.sequences.above(after), () => {}));
  return history;
}
