import assert from "node:assert/strict";
import { mkdir, rm } from "node:fs/promises";
import { readBackup } from "../../../src/archive/read-backup.ts";
import type { Repository } from "../../../src/repository/repository.ts";
import type { SnapshotName } from "../../../src/repository/snapshots/catalogue.ts";
import { directorySources } from "../../../src/source/directory-source.ts";
import { exportStream } from "../../../src/source/export-stream.ts";
import { RepositorySource } from "../../../src/source/repository-source.ts";
import { selectStreams } from "../../../src/source/select-streams.ts";
import { assertSameStream } from "../compare-streams.ts";
import { eventually } from "../eventually.ts";
import { restoreStreams } from "../flat-restores.ts";
import { readStream, type StreamContents } from "../read-stream.ts";
import { StoryServer } from "../story-server.ts";
import type { AgentScene } from "./agent-scene.ts";
import { streamNames } from "./busy-streams.ts";

/** Consumers are not compared, because backups create temporary ones. */
const noConsumers = { consumers: false };

/** What all streams had when an agent backed them up. */
export interface CapturedMoment {
  readonly snapshot: SnapshotName;
  readonly then: readonly StreamContents[];
}

/** Holds the streams still until an agent has backed them up. */
export async function captureMoment({ streams, session, repository }: AgentScene): Promise<CapturedMoment> {
  await streams.pause();
  const then = await Promise.all(streamNames.map((name) => readStream(session.api.connection, name, noConsumers)));
  const since = await repository.store.now();
  const snapshot = await eventually(async () => {
    const [last = assert.fail("there is no backup")] = (await repository.snapshots()).slice(-1);
    const { streams: entries } = await repository.readSnapshot(last);
    const fresh = entries.filter(({ takenAt, vanishedAt }) => vanishedAt === null && Date.parse(takenAt) > +since);
    assert.equal(fresh.length, streamNames.length, "no agent backs the streams up");
    return last;
  }, 250);
  streams.resume();
  return { snapshot, then };
}

/** Restores all captured moments into a new server. Returns what is not as it was. */
export async function judgeMoments(
  repository: Repository,
  moments: readonly CapturedMoment[],
  version: string,
): Promise<readonly string[]> {
  const faults: string[] = [];
  await using judge = await StoryServer.start(version);
  for (const { snapshot, then } of moments) {
    const directory = judge.path(snapshot.id);
    await mkdir(directory);
    for (const before of then) {
      const { name } = before;
      try {
        const [state = assert.fail("it is not there")] = await selectStreams(repository, {
          snapshot: snapshot.id,
          streams: [name],
        });
        await exportStream(new RepositorySource(repository, state), `${directory}/${name}`);
        const stored = await readBackup(`${directory}/${name}`);
        const options = { ifExists: "fail" } as const;
        const [result] = await restoreStreams(judge.session, {
          sources: directorySources(stored),
          ...options,
          tool: "relight test",
        });
        assert.equal(result?.status, "restored", result && "error" in result ? String(result.error) : "");
        assertSameStream(before, await readStream(judge.nc, name, noConsumers), { noConsumers: true });
        await judge.session.api.deleteStream(name);
      } catch (error) {
        faults.push(`${name} as of ${snapshot.id}: ${(error as Error).message}`);
      }
    }
    await rm(directory, { recursive: true });
  }
  return faults;
}
