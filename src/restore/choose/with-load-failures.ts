import { possibleLoadFailures } from "../../backup/loss/possible-load-failures.ts";
import { findLoadFailures } from "../../jetstream/accounts/load-failures.ts";
import { findStreamServer } from "../../jetstream/stream-server.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { asPresent, type StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { FoundAccident } from "./accident.ts";
import { deletionAccident } from "./accident-since-backup.ts";
import type { Search } from "./search.ts";

/**
 * Reclassifies deletions of streams that may only have failed to load. `absent`: the missing streams' last backups.
 */
export async function withLoadFailures(
  search: Search,
  accidents: readonly FoundAccident[],
  absent: readonly StreamEntry[],
): Promise<readonly FoundAccident[]> {
  const { repository, session } = search;
  const absentNames = absent.map(({ stream }) => stream);
  const { streams: failed, location, isComplete } = await findLoadFailures({}, session, absentNames);
  const server = findStreamServer(session.api);
  // A stream that was restored after its recorded loss has disappeared again, at an unknown time.
  const unexplained = absent.map((lastBackup) =>
    search.since(lastBackup).length > 0 ? asPresent(lastBackup) : lastBackup,
  );
  const doubtful = await possibleLoadFailures(repository, isComplete ? [] : unexplained, () => server);
  return accidents.map((loss, index) => {
    const isNewestOfStream = accidents[index - 1]?.stream !== loss.stream;
    if (!isNewestOfStream || loss.kind !== "deleted") return loss;
    if (failed.has(loss.stream)) return { ...loss, kind: "failed-to-load", server: location?.server };
    return doubtful.has(keyOf(loss)) && !loss.audit ? { ...loss, mayHaveFailedToLoad: true } : loss;
  });
}

/** The names of those streams that are missing and may only have failed to load, as an undo would warn. */
export async function findMaybeNotLoaded(
  search: Search,
  lastBackups: readonly StreamEntry[],
): Promise<readonly string[]> {
  const { streams, missing: unresponsive } = await search.session.api.streams();
  const existing = new Set([...streams.map(({ config }) => config.name), ...unresponsive]);
  const absent = lastBackups.filter(({ stream }) => !existing.has(stream));
  const deletions = await Array.fromAsync(readAhead(absent, 8, (entry) => deletionAccident(search, entry)));
  const accidents = await withLoadFailures(search, deletions, absent);
  return accidents.filter(({ mayHaveFailedToLoad }) => mayHaveFailedToLoad).map(({ stream }) => stream);
}
