import { readFile, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { RelightError } from "../../errors.ts";
import { jsonIn } from "../../formats/json/server-json.ts";
import { Flag } from "../../hints/flag.ts";
import { FileLock } from "../../system/files/file-lock.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { makeDirectory } from "../../system/files/make-directory.ts";
import { fileSystemError, syncDirectory, writeDurably } from "../../system/files/staged-directory.ts";
import { acceptStreams } from "../state/accept-streams.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { emptyLedger, type Ledger, streamKey } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import { isSameStream } from "../state/stream-identity.ts";

/**
 * Reads a ledger. Returns undefined if there is no file yet. Throws USAGE if the file holds something else, and
 * FILE_SYSTEM.
 */
export async function readLedgerFile(path: string): Promise<Ledger | undefined> {
  let text: string;
  try {
    text = await readFile(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw fileSystemError(`cannot read ${path}`, error);
  }
  const value = jsonIn<unknown>(text);
  if (!isLedger(value)) {
    throw new RelightError("USAGE", `${path} is not a cluster ledger, or its format version is not supported`, {
      hint: `Pass an existing cluster ledger or a new file path to ${Flag.ledger}. The file was not modified.`,
    });
  }
  return value;
}

/**
 * Changes a ledger file under a lock. Reads the file again first, and replaces it as a whole or not at all. Throws
 * USAGE, LOCKED, FILE_SYSTEM, and what `change` throws.
 */
export async function changeLedgerFile(path: string, change: (ledger: Ledger) => Ledger): Promise<Ledger> {
  const directory = dirname(path);
  await makeDirectory(directory).catch(fileSystemFailure(`cannot create ${directory}`));
  await using _ = await FileLock.take(`${path}.lock`, { waitMs: 10_000, what: `the cluster ledger ${path}` });
  const changed = change((await readLedgerFile(path)) ?? emptyLedger);
  const staged = `${path}.${process.pid}.partial`;
  try {
    await rm(staged, { force: true });
    await writeDurably(staged, `${JSON.stringify(changed)}\n`);
    await rename(staged, path);
    await syncDirectory(directory);
  } catch (error) {
    await rm(staged, { force: true });
    throw error instanceof RelightError ? error : fileSystemError(`cannot write ${path}`, error);
  }
  return changed;
}

/**
 * Adds a cluster state to a ledger file. The present state of the accepted streams becomes their new baseline. Throws
 * USAGE if the ledger belongs to another cluster, LOCKED and FILE_SYSTEM.
 */
export function mergeLedgerFile(
  path: string,
  clusterState: ClusterState,
  accept: readonly string[] = [],
  inBackups: readonly string[] = [],
  isLost?: (key: string) => boolean,
): Promise<Ledger> {
  return changeLedgerFile(path, (known) => {
    refuseForeignLedger(path, known, clusterState, isLost);
    return mergeLedger(
      accept.length === 0 ? known : acceptStreams(known, accept, clusterState.later, inBackups),
      clusterState,
    );
  });
}

/**
 * Refuses to mix two clusters in one ledger, because each would seem to have lost the other's streams. Compares the
 * servers' names. Clusters that were set up alike may share them, so it also compares when the streams were created.
 * `isLost`: the operator says that this stream was lost, which explains another creation time.
 */
export function refuseForeignLedger(
  path: string,
  { servers: all, streams }: Ledger,
  { later }: ClusterState,
  isLost?: (key: string) => boolean,
): void {
  // A ledger that was taken over from a recovery may know only the servers that it removed.
  const servers = all.filter(({ removedAt }) => removedAt == null);
  const seen = later.servers.filter(({ answers }) => isKnown(answers));
  if (servers.length > 0 && seen.length > 0) {
    const shared = seen.some(({ name, cluster }) =>
      servers.some(
        (one) => one.name === name && (one.cluster === null || !isKnown(cluster) || one.cluster === cluster),
      ),
    );
    if (!shared) {
      throw new RelightError(
        "USAGE",
        `cluster ledger ${path} belongs to another cluster (servers: ${names(servers)})`,
        {
          hint:
            `Use ${Flag.ledger} to specify a separate ledger for this cluster (servers: ${names(seen)}). ` +
            "The file was not modified.",
        },
      );
    }
  }
  const there = new Map(
    later.accounts.flatMap((account) => account.streams).map((one) => [streamKey(one.account, one.name), one]),
  );
  const both = streams.flatMap((stream) => {
    const key = streamKey(stream.account, stream.name);
    const now = there.get(key);
    if (stream.created === null || stream.deletedAt !== null || now === undefined || !isKnown(now.created)) return [];
    return isSameStream(stream, now) ? [true] : stream.owed != null || isLost?.(key) ? [] : [false];
  });
  if (both.length < 2 || both.includes(true)) return;
  throw new RelightError(
    "USAGE",
    `cluster ledger ${path} does not match this cluster: all ${both.length} streams with matching names have ` +
      "different creation times",
    {
      hint:
        "If the ledger belongs to another cluster with the same name, specify a separate file with " +
        `${Flag.ledger} <file>. If all streams in this cluster were lost and recreated, keep the ledger and all ` +
        `backups, and pass ${Flag.ifExists} merge to cluster plan or cluster apply. ` +
        "The file was not modified.",
    },
  );
}

const names = (servers: readonly { readonly name: string }[]): string => servers.map(({ name }) => name).join(", ");

function isLedger(value: unknown): value is Ledger {
  const ledger = value as Partial<Ledger> | null | undefined;
  return (
    typeof ledger === "object" &&
    ledger?.format === "relight-cluster-ledger" &&
    ledger.formatVersion === 1 &&
    Array.isArray(ledger.checks ?? []) &&
    Array.isArray(ledger.servers) &&
    ledger.servers.every((server) => typeof server?.name === "string" && typeof server.peer === "string") &&
    Array.isArray(ledger.streams) &&
    ledger.streams.every(
      (stream) =>
        typeof stream?.account === "string" &&
        typeof stream.name === "string" &&
        Array.isArray(stream.servers) &&
        Array.isArray(stream.origins) &&
        Array.isArray(stream.consumers),
    )
  );
}
