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
import type { ClusterState, ObservedServer, Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { emptyLedger, type Ledger, type LedgerServer, streamKey } from "../state/ledger.ts";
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
 * Changes a ledger file under a lock. Reads the file again first, and replaces it atomically. Throws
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
  return changeLedgerFile(path, (ledger) => {
    refuseForeignLedger(path, ledger, clusterState, isLost);
    return mergeLedger(
      accept.length === 0 ? ledger : acceptStreams(ledger, accept, clusterState.later, inBackups),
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
  ledger: Ledger,
  { later }: ClusterState,
  isLost?: (key: string) => boolean,
): void {
  requireCommonServer(path, ledger, later);
  requireCommonStream(path, ledger, later, isLost);
}

function requireCommonServer(path: string, ledger: Ledger, probe: Probe): void {
  // A ledger that was taken over from a recovery may know only the servers that it removed.
  const recorded = ledger.servers.filter(({ removedAt }) => removedAt == null);
  const observed = probe.servers.filter(({ answers }) => isKnown(answers));
  if (recorded.length === 0 || observed.length === 0) return;
  if (observed.some((server) => recorded.some((entry) => isSameServer(entry, server)))) return;
  throw new RelightError("USAGE", `cluster ledger ${path} belongs to another cluster (servers: ${names(recorded)})`, {
    hint:
      `Use ${Flag.ledger} to specify a separate ledger for this cluster (servers: ${names(observed)}). ` +
      "The file was not modified.",
  });
}

function isSameServer(entry: LedgerServer, { name, cluster }: ObservedServer): boolean {
  const mayBeSameCluster = entry.cluster === null || !isKnown(cluster) || entry.cluster === cluster;
  return entry.name === name && mayBeSameCluster;
}

function requireCommonStream(path: string, ledger: Ledger, probe: Probe, isLost?: (key: string) => boolean): void {
  const liveStreams = probe.accounts.flatMap((account) => account.streams);
  const liveByKey = new Map(liveStreams.map((stream) => [streamKey(stream.account, stream.name), stream]));
  let mismatches = 0;
  for (const entry of ledger.streams) {
    const key = streamKey(entry.account, entry.name);
    const live = liveByKey.get(key);
    const isComparable = entry.created !== null && entry.deletedAt === null && live && isKnown(live.created);
    if (!isComparable) continue;
    if (isSameStream(entry, live)) return;
    const isExplainedByLoss = entry.owed != null || isLost?.(key);
    if (!isExplainedByLoss) mismatches++;
  }
  // A single stream may simply have been recreated.
  if (mismatches < 2) return;
  throw new RelightError(
    "USAGE",
    `cluster ledger ${path} does not match this cluster: all ${mismatches} streams with matching names have ` +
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
