import { asRelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { lastBackups } from "../../repository/retention/backup-histories.ts";
import { keepLatest, withOtherStreams } from "../../repository/retention/keep-latest.ts";
import { Run } from "../../repository/runs/run.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { readIntact } from "../repository/intact-record.ts";
import { type ImportContext, type ImportProgress, importStream } from "./import-stream.ts";
import { idOfSet, readStoredSets, type StoredSet, type TimedStream, timeOfSet } from "./stored-sets.ts";

export interface ImportOptions extends Context {
  /** The streams' account, which backups do not record. Default: the only one in the repository, or else "$G". */
  readonly account?: string | undefined;
  readonly tool: string;
  readonly dryRun?: boolean | undefined;
  readonly onProgress?: ((progress: ImportProgress) => void) | undefined;
  readonly onResult?: ((result: ImportedSet) => void) | undefined;
}

/** The result of importing one directory. */
export interface ImportedSet {
  readonly path: string;
  /** "there": it was imported before. "failed": nothing in it could be read. */
  readonly status: "imported" | "planned" | "there" | "failed";
  readonly snapshot: string | null;
  readonly streams: readonly { readonly stream: string; readonly messages: number | null }[];
  readonly addedBytes: number;
  readonly failures: StoredSet["failures"];
}

/**
 * Imports each directory as a snapshot with the time of its backup, oldest first. Shared data is stored once. Damaged
 * backups are reported and skipped. Throws CANCELLED, PACKS_PRUNED and the store's errors.
 */
export async function importBackups(
  repository: Repository,
  paths: readonly string[],
  options: ImportOptions,
): Promise<readonly ImportedSet[]> {
  const { tool, signal, onProgress } = options;
  const results: ImportedSet[] = [];
  const settle = (result: ImportedSet): void => {
    results.push(result);
    options.onResult?.(result);
  };
  const sets: StoredSet[] = [];
  for (const path of paths) {
    const found = await readStoredSets(path).catch((error: unknown): readonly StoredSet[] => [
      { path, streams: [], failures: [{ path, error: asRelightError(error) }] },
    ]);
    for (const set of found) {
      if (set.streams.length > 0) sets.push(set);
      else settle({ ...foundIn(set), status: "failed", snapshot: null });
    }
  }
  if (sets.length === 0) return results;
  sets.sort((a, b) => (timeOfSet(a.streams) < timeOfSet(b.streams) ? -1 : 1));
  await using run = options.dryRun ? undefined : await Run.begin(repository);
  const there = new Set((await repository.snapshots()).map(({ id }) => id));
  const account = options.account ?? (await onlyAccount(repository));
  if (run === undefined) {
    for (const set of sets) {
      const snapshot = idOfSet(account, set.streams);
      settle({ ...foundIn(set), status: there.has(snapshot) ? "there" : "planned", snapshot });
      there.add(snapshot);
    }
    return results;
  }
  const importing = new SetImport({ repository, run, account, signal, onProgress }, { tool, there });
  for (const set of sets) settle(await importing.add(set));
  // Include earlier imports: a killed import may not have written its final snapshot.
  const names = (await repository.snapshots()).filter(({ id }) => results.some(({ snapshot }) => snapshot === id));
  const streams = [...(await lastBackups(repository, names)).values()].map(({ entry }) => entry);
  await keepLatest(run, repository, { streams, tool });
  return results;
}

class SetImport {
  readonly #context: ImportContext;
  readonly #tool: string;
  /** Ids of the repository's snapshots. */
  readonly #there: Set<string>;
  readonly #segments = new Map<string, readonly Segment[]>();

  constructor(context: ImportContext, { tool, there }: { readonly tool: string; readonly there: Set<string> }) {
    this.#context = context;
    this.#tool = tool;
    this.#there = there;
  }

  async add(set: StoredSet): Promise<ImportedSet> {
    const { account, run, signal } = this.#context;
    const known = idOfSet(account, set.streams);
    if (this.#there.has(known)) return { ...foundIn(set), status: "there", snapshot: known };
    const failures = [...set.failures];
    const streams: TimedStream[] = [];
    const entries: StreamEntry[] = [];
    for (const one of set.streams) {
      try {
        entries.push(await this.#addStream(one));
        streams.push(one);
      } catch (error) {
        signal?.throwIfAborted();
        const failure = asRelightError(error);
        if (!["ARCHIVE_DAMAGED", "ARCHIVE_UNSUPPORTED", "BACKUP_INVALID"].includes(failure.code)) throw error;
        failures.push({ path: one.stored.path, error: failure });
      }
    }
    const result = { ...foundIn({ ...set, streams }), failures };
    if (entries.length === 0) return { ...result, status: "failed", snapshot: null };
    const snapshot = idOfSet(account, streams);
    // An earlier import skipped the same damaged backups, and already stored the rest.
    if (this.#there.has(snapshot)) return { ...result, status: "there", snapshot };
    const times = streams.map(({ takenAt }) => takenAt).sort();
    const { addedBytes } = await run.publish(
      withOtherStreams(run, {
        id: snapshot,
        tool: this.#tool,
        server: "",
        unexpected: [],
        streams: entries,
        started: times[0] as string,
        finished: times.at(-1) as string,
      }),
    );
    this.#there.add(snapshot);
    return { ...result, status: "imported", snapshot, addedBytes };
  }

  async #addStream(one: TimedStream): Promise<StreamEntry> {
    const { repository, run, account } = this.#context;
    const { stream } = one.stored;
    const before = run.find(account, stream);
    const outOfReach = new Set([...run.archived, ...run.missing]);
    const stored = async (): Promise<readonly Segment[]> =>
      (before && (await readIntact(repository, before.record, outOfReach))?.record.segments) ?? [];
    const known = this.#segments.get(stream) ?? (await stored());
    const { entry, segments } = await importStream(this.#context, one, known);
    this.#segments.set(stream, segments);
    return entry;
  }
}

function foundIn({ path, streams, failures }: StoredSet): Omit<ImportedSet, "status" | "snapshot"> {
  const listed = streams.map(({ stored }) => ({ stream: stored.stream, messages: messagesOf(stored) }));
  return { path, streams: listed, addedBytes: 0, failures };
}

async function onlyAccount(repository: Repository): Promise<string> {
  const accounts = new Set([...(await latestEntries(repository)).values()].map(({ account }) => account));
  const [only] = accounts;
  return only !== undefined && accounts.size === 1 ? only : "$G";
}

function messagesOf({ manifest, state }: TimedStream["stored"]): number | null {
  const count = manifest?.content.messages ?? state?.messages;
  return typeof count === "number" ? count : null;
}
