// Streams that older backups have, and today's overview may not.
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { judgedFacts } from "../../../maintenance/overview/judged-facts.ts";
import { overviewOf } from "../../../maintenance/overview/overview.ts";
import type { Repository } from "../../../repository/repository.ts";
import { keyOf, splitKey } from "../../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../../repository/snapshots/snapshot.ts";
import { matchStreams } from "../../../source/select-streams.ts";
import type { ReleasedStreams, StreamRow, StreamsAtDocument } from "../api.ts";
import type { StreamHistories } from "../stream-histories.ts";
import { namedStream } from "./stream-rows.ts";

interface View {
  readonly repository: Repository;
  readonly facts: RepositoryFacts;
  readonly histories: StreamHistories;
  readonly now: Date;
}

/** A site that creates a stream for each tenant may have thousands. */
const maxReleased = 50;

/** The streams that a restore to that time can select. Throws what `matchStreams` throws. */
export async function streamsAt({ repository, facts }: View, at: Date): Promise<StreamsAtDocument> {
  const { states, expired } = await matchStreams(repository, { snapshot: "latest", at, streams: [] });
  const entries = states.map(({ entry }) => entry).sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  return { streams: entries.map((entry) => namedStream(facts, entry)), expired: expired.length };
}

/** The streams that the last snapshot no longer lists, and that still have backups. */
export function releasedStreams({ facts, histories }: View): ReleasedStreams {
  const listed = new Set(facts.streams.map(keyOf));
  const streams = histories.keys
    .filter((key) => !listed.has(key))
    .map((key) => ({ ...namedStream(facts, splitKey(key)), at: histories.pointsOf(key).at(-1)?.at ?? "" }))
    .sort((a, b) => b.at.localeCompare(a.at));
  return { count: streams.length, streams: streams.slice(0, maxReleased) };
}

/** The last backup of a released stream, with a row for its page. Throws the store's errors. */
export async function findReleased(
  view: View,
  key: string,
): Promise<{ readonly entry: StreamEntry; readonly row: StreamRow } | undefined> {
  const { repository, histories, facts, now } = view;
  const id = histories.pointsOf(key).at(-1)?.snapshot;
  if (id === undefined || facts.streams.some((entry) => keyOf(entry) === key)) return undefined;
  const name = (await repository.snapshots()).find((snapshot) => snapshot.id === id);
  const entry = name && (await repository.readSnapshot(name)).streams.find((stream) => keyOf(stream) === key);
  if (!entry) return undefined;
  // Today's targets may no longer cover it.
  const { targets: _targets, ...newest } = facts.newest;
  const [overview] = overviewOf(
    judgedFacts({ ...facts, newest, fileTargets: undefined, streams: [entry] }),
    now,
  ).streams;
  const status = { isPresent: false, lossMs: 0, state: "late", note: "deleted", trend: [] } as const;
  return (
    overview && { entry, row: { ...overview, ...namedStream(facts, entry), ...status, bytes: histories.bytesOf(key) } }
  );
}
