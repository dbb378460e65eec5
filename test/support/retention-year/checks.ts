import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { RepositoryReader } from "../../../scripts/read-repository.ts";
import { isRelightError } from "../../../src/errors.ts";
import { messagesOf } from "../../../src/formats/message-batches.ts";
import type { Session } from "../../../src/jetstream/session.ts";
import type { Repository } from "../../../src/repository/repository.ts";
import { RepositorySource, streamSource } from "../../../src/source/repository-source.ts";
import { selectStreams } from "../../../src/source/select-streams.ts";
import { restoreStreams } from "../flat-restores.ts";
import { backupName } from "./model.ts";
import { digestOf, type MessageDigest, parseNanoseconds, ServerDigests } from "./server-digests.ts";
import { tool } from "./site.ts";

export interface Backup {
  readonly snapshot: string;
  readonly stream: string;
  /** What the server had then. */
  readonly messages: readonly MessageDigest[];
}

/** Compares the backups in a repository with the required ones, in both directions. Returns the differences. */
export async function compareWithModel(repository: Repository, required: ReadonlySet<string>): Promise<string[]> {
  const snapshots = await Array.fromAsync(await repository.snapshots(), (name) => repository.readSnapshot(name));
  const stored = new Set(snapshots.flatMap(({ id, streams }) => streams.map(({ stream }) => backupName(id, stream))));
  return [
    ...[...required].filter((name) => !stored.has(name)).map((name) => `${name} is missing`),
    ...[...stored].filter((name) => !required.has(name)).map((name) => `${name} should have expired`),
  ];
}

function assertSame({ snapshot, stream, messages }: Backup, actual: readonly MessageDigest[], reader: string): void {
  const position = messages.findIndex(({ digest }, index) => digest !== actual[index]?.digest);
  const text = `${reader}: ${stream} in ${snapshot} has ${actual.length} of ${messages.length} messages`;
  assert.ok(position < 0 && actual.length === messages.length, `${text}, and differs at position ${position}`);
}

async function selectBackup(repository: Repository, { snapshot, stream }: Pick<Backup, "snapshot" | "stream">) {
  const [state] = await selectStreams(repository, { snapshot, streams: [stream] });
  return state ?? assert.fail(`${stream} is not in ${snapshot}`);
}

/** Reads a backup with the code that feeds a restore. */
export async function assertReadable(repository: Repository, backup: Backup): Promise<void> {
  const source = await streamSource(repository, await selectBackup(repository, backup));
  const digests: MessageDigest[] = [];
  const reading = source.read((batch) => {
    for (const message of messagesOf(batch)) digests.push(digestOf(message));
  }, {});
  for await (const _ of reading);
  assertSame(backup, digests, "read");
}

/** Restores a backup to an empty server, and fetches each message from there. */
export async function assertRestores(repository: Repository, backup: Backup, session: Session): Promise<void> {
  const sources = [new RepositorySource(repository, await selectBackup(repository, backup))];
  const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
  if (result && "error" in result) throw result.error;
  assertSame(backup, await new ServerDigests(session.api.connection).read(backup.stream), "restore");
  await session.api.deleteStream(backup.stream);
}

/** The backup has expired from a snapshot that still exists. */
export async function assertRefused(
  repository: Repository,
  backup: Pick<Backup, "snapshot" | "stream">,
): Promise<void> {
  await assert.rejects(
    selectBackup(repository, backup),
    (error) => isRelightError(error) && error.message.includes(backup.stream) && /expired/.test(error.message),
    `${backup.stream} in ${backup.snapshot} is not refused as expired`,
  );
}

/** Writes the repository to a directory, and reads the backups from there with scripts/read-repository.ts. */
export async function assertReadableWithoutRelight(
  { store }: Repository,
  backups: readonly Backup[],
  { directory, identity }: { readonly directory: string; readonly identity: string },
): Promise<void> {
  for (const { name } of await store.list("")) {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), await store.get(name));
  }
  const reader = await RepositoryReader.open(directory, { identities: [identity], warn: assert.fail });
  for (const backup of backups) {
    const digests = await Array.fromAsync(
      reader.messages(backup.stream, { snapshot: backup.snapshot }),
      ({ seq, time, subject, headers, data }) =>
        digestOf({ sequence: seq, time: parseNanoseconds(time), subject, headers, payload: data }),
    );
    assertSame(backup, digests, "read-repository");
  }
}
