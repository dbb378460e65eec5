import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource, repositoryStates } from "../../source/repository-source.ts";

const warning =
  "the bucket is restored without the entries of an earlier mass deletion. Repeat the merge to restore them";

/**
 * Leaves out a missing bucket's backups from before the end of a mass deletion, so that this loss stays open. Merging
 * their messages would close it, although the delete markers return too. The newest backup always stays.
 */
export function withoutMassDeletions(sources: readonly BackupSource[]): readonly BackupSource[] {
  const states = repositoryStates(sources);
  const beforeDeletions = states.filter(({ deletedUpTo }) => deletedUpTo !== undefined);
  const isLeftOut = ({ stream, takenAt, lastSequence }: StreamEntry): boolean =>
    beforeDeletions.some(
      ({ entry, deletedUpTo = 0 }) => entry.stream === stream && entry.takenAt <= takenAt && lastSequence < deletedUpTo,
    ) && states.some(({ entry }) => entry.stream === stream && entry.takenAt > takenAt);
  const unwarnedStreams = new Set(beforeDeletions.flatMap(({ entry }) => (isLeftOut(entry) ? entry.stream : [])));
  return sources.flatMap((source) => {
    if (!(source instanceof RepositorySource)) return source;
    const { state } = source;
    if (isLeftOut(state.entry)) return [];
    if (!unwarnedStreams.delete(state.entry.stream)) return source;
    return source.ofState({ ...state, warnings: [...(state.warnings ?? []), warning] });
  });
}
