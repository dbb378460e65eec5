// Builds a Relight and a restic repository with the same number of snapshots.
//
// restic takes most of a second for a backup, so only a part of the snapshots are real backups in either repository.
// The others are earlier copies of those, which share their data.
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { openRepository } from "../../../src/library/index.ts";
import { Repository } from "../../../src/repository/repository.ts";
import { type Snapshot, snapshotId } from "../../../src/repository/snapshots/snapshot.ts";
import { DiskStore } from "../../../src/repository/store/disk/disk-store.ts";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { fillAccount, smallStream } from "../../../test/support/fill-account.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { type Bench, password } from "./bench.ts";

export interface RepositoryShape {
  readonly streams: number;
  /** Real backups. Before each one, the first stream gets a message. */
  readonly backups: number;
  /** `backups` times a power of two, because restic can only copy all of its snapshots at once. */
  readonly snapshots: number;
}

const backupIntervalMs = 5 * 60_000;

/** The largest shape with at most `maxBackups` real backups and about that many snapshots. */
export function shapeOf(snapshots: number, { streams = 3, maxBackups = 64 } = {}): RepositoryShape {
  const copies = 2 ** Math.max(0, Math.ceil(Math.log2(snapshots / maxBackups)));
  const backups = Math.ceil(snapshots / copies);
  return { streams, backups, snapshots: backups * copies };
}

const payloadOf = (backup: number): string => JSON.stringify({ backup, text: "an order ".repeat(20) });

export async function fillRelight(bench: Bench, directory: string, shape: RepositoryShape): Promise<void> {
  await bench.relight(["init", "--repository", directory]);
  await using server = await LocalServer.start({ version: "2.15" });
  const connection = await connect({ servers: server.url });
  try {
    await fillAccount(connection, { to: shape.streams });
    const library = await openRepository(directory, { password });
    for (let backup = 0; backup < shape.backups; backup++) {
      await publishAll(connection, [{ subject: `${smallStream(0)}.new`, payload: payloadOf(backup) }]);
      await library.backup({ server: server.url, context: false });
    }
  } finally {
    await connection.close();
  }
  await addCopies(directory, shape.snapshots);
}

/** Fills the repository up to so many snapshots. */
export async function addCopies(directory: string, snapshots: number): Promise<void> {
  const repository = await Repository.open(new DiskStore(directory), { password });
  const originals = await Array.fromAsync(await repository.snapshots(), (name) => repository.readSnapshot(name));
  const copies = snapshots - originals.length;
  const firstMs = Date.parse(originals[0]?.started ?? "");
  await inParallel([...Array(copies).keys()], 8, async (index) => {
    const original = originals[Math.floor((index * originals.length) / copies)] as Snapshot;
    const copy = movedTo(original, new Date(firstMs - (copies - index) * backupIntervalMs));
    await repository.writeSnapshot(copy);
    await repository.witness.confirm(copy.id);
  });
}

function movedTo(snapshot: Snapshot, time: Date): Snapshot {
  const before = (ms: number): string => new Date(+time - ms).toISOString();
  // Each stream has a time of its own, as in a real run.
  const started = before(snapshot.streams.length + 1);
  const streams = snapshot.streams.map((entry, index) => ({
    ...entry,
    takenAt: before(index + 1),
    compared: entry.compared && { ...entry.compared, at: before(index + 1), since: started },
  }));
  return { ...snapshot, id: snapshotId(time), previous: undefined, started, finished: before(0), streams };
}

/** A file stands for each stream. */
export async function fillRestic(bench: Bench, directory: string, shape: RepositoryShape): Promise<void> {
  const restic = (...args: string[]): Promise<unknown> => bench.restic(["--repo", directory, "--quiet", ...args]);
  const files = join(bench.scratch, "streams");
  await mkdir(files, { recursive: true });
  for (let index = 0; index < shape.streams; index++)
    await writeFile(join(files, smallStream(index)), payloadOf(index).repeat(10));
  await restic("init");
  for (let backup = 0; backup < shape.backups; backup++) {
    await writeFile(join(files, smallStream(0)), payloadOf(backup), { flag: "a" });
    await restic("backup", files);
  }
  for (let count = shape.backups; count < shape.snapshots; count *= 2)
    await restic("rewrite", "--new-host", `${count}`);
}
