import assert from "node:assert/strict";
import { join } from "node:path";
import type { NatsConnection } from "@nats-io/nats-core";
import { backupAccount } from "../../../src/backup/account/backup-account.ts";
import type { Session } from "../../../src/jetstream/session.ts";
import { eventually } from "../eventually.ts";
import { unexpectedIn } from "../expected-stream.ts";
import { readStream, type StreamContents } from "../read-stream.ts";
import type { ExpectedStream, StreamKind } from "../stream-kind.ts";
import type { CreatedKind } from "../stream-kinds.ts";

/** A stream of a kind, as it was when its backup was made. */
export interface BackedUpStream {
  readonly name: string;
  readonly kind: StreamKind;
  readonly before: StreamContents;
  /** The directory of its backup. */
  readonly directory: string;
  readonly format: "v1" | "v2";
}

export interface BackedUpAccount {
  /** The version of the account's server. */
  readonly version: string;
  readonly clustered: boolean;
  readonly directory: string;
  /** In the order of creation: origins come before the streams that copy from them. */
  readonly streams: readonly BackedUpStream[];
}

/**
 * Reads every stream of the kinds, backs up the whole account to `directory`, and checks that the streams are as their
 * kinds describe. Throws if a backup fails.
 */
export async function backUpAccount(
  session: Session,
  nc: NatsConnection,
  created: readonly CreatedKind[],
  directory: string,
): Promise<BackedUpAccount> {
  const version = session.api.serverVersion.text;
  const contents = new Map<string, StreamContents>();
  for (const { facts } of created) {
    for (const expected of facts.streams) {
      contents.set(expected.name, await readAsExpected(nc, expected));
    }
  }
  const { results } = await backupAccount(session, { directory, tool: "relight test" });
  const streams: BackedUpStream[] = [];
  for (const { kind, facts } of created) {
    for (const { name } of facts.streams) {
      const result = results.find((one) => one.stream === name);
      const before = contents.get(name);
      if (!result || !before) throw new Error(`the backup of the account left out ${name}`);
      if (result.status === "failed") throw new Error(`the backup of ${name} failed: ${result.error.message}`);
      const { format } = result.result.manifest.archive;
      streams.push({ name, kind, before, directory: join(directory, name), format });
    }
  }
  return { version, clustered: Boolean(nc.info?.cluster), directory, streams };
}

/** In a cluster, acknowledged messages leave a work queue with a delay. */
function readAsExpected(nc: NatsConnection, expected: ExpectedStream): Promise<StreamContents> {
  return eventually(async () => {
    const before = await readStream(nc, expected.name);
    assert.deepEqual(unexpectedIn(before, expected), [], "before the backup");
    return before;
  }, 500);
}

/** Deletes every stream of the account. Streams that copy from others are deleted before their origins. */
export async function deleteAccount(session: Session, created: readonly CreatedKind[] = []): Promise<void> {
  const names = created.flatMap(({ facts }) => facts.streams.map((stream) => stream.name));
  // A cluster still lists a deleted stream for a moment.
  await eventually(async () => {
    const left = await session.api.streamNames();
    const others = left.filter((name) => !names.includes(name));
    for (const name of [...others, ...names.toReversed()].filter((one) => left.includes(one))) {
      await session.api.deleteStream(name);
    }
    assert.deepEqual(left, [], "still there after the deletion");
  });
}
