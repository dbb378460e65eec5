import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { Repository } from "../../src/repository/repository.ts";
import type { BucketBackup } from "../../src/restore/merge/keys/read-contents.ts";
import type { KeysPlan } from "../../src/restore/plan/keys-plan.ts";
import { RepositorySource } from "../../src/source/repository-source.ts";
import { selectStreams } from "../../src/source/select-streams.ts";
import { MemoryStore } from "./memory-store.ts";

/** Backs one stream up into a repository of its own. */
export async function bucketBackup(session: Session, stream: string): Promise<BucketBackup> {
  const repository = await Repository.init(new MemoryStore(), undefined);
  await backupToRepository(repository, session, { tool: "relight test", allowEmpty: true, streams: [stream] });
  const [state = assert.fail("no backup")] = await selectStreams(repository, { snapshot: "latest", streams: [stream] });
  return { source: new RepositorySource(repository, state), takenAt: state.entry.takenAt };
}

/** A time between what was stored already and what comes next. */
export async function thisMoment(): Promise<Date> {
  const next = Date.now() + 1;
  while (Date.now() <= next) await sleep(1);
  return new Date(next);
}

/** What a plan does, by key. */
export const actionsOf = ({ keys }: KeysPlan): Readonly<Record<string, string>> =>
  Object.fromEntries(keys.map(({ key, action }) => [key, action]));
