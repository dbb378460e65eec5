import assert from "node:assert/strict";
import type { PiecePlace } from "../../src/repository/packs/pack-writer.ts";
import type { Repository } from "../../src/repository/repository.ts";
import { Run } from "../../src/repository/runs/run.ts";
import { latestEntries } from "../../src/repository/snapshots/latest-entries.ts";
import { type CutSegment, SegmentCutter } from "../../src/repository/snapshots/segment-cutter.ts";
import { rowsOf, SegmentReader } from "../../src/repository/snapshots/segment-reader.ts";
import type { StreamEntry } from "../../src/repository/snapshots/snapshot.ts";
import {
  encodeRecord,
  packsOfRecord,
  type Segment,
  type StreamRecord,
} from "../../src/repository/snapshots/stream-record.ts";
import type { StreamSelection } from "../../src/source/select-streams.ts";
import { assertSameStream } from "./compare-streams.ts";
import type { StreamContents } from "./read-stream.ts";
import type { RepositoryStory } from "./repository-story.ts";

export async function lastBackup(
  repository: Repository,
  stream: string,
): Promise<{ readonly entry: StreamEntry; readonly record: StreamRecord }> {
  const entries = [...(await latestEntries(repository)).values()];
  const entry = entries.find((one) => one.stream === stream) ?? assert.fail(`no backup of ${stream}`);
  return { entry, record: await repository.readRecord(entry.record) };
}

/** Stores the last backup of a stream again with a segment for each message, as if it were hundreds of megabytes long. */
export async function cutIntoSegments(repository: Repository, stream: string): Promise<void> {
  await using run = await Run.begin(repository);
  const { entry, record } = await lastBackup(repository, stream);
  const cut: CutSegment[] = [];
  const cutter = new SegmentCutter(repository.hash, (one) => cut.push({ ...one, content: one.content.slice() }));
  const reader = new SegmentReader();
  for (const segment of record.segments) {
    reader.read(await repository.readPiece(segment), (batch) => {
      for (let row = 0; row < batch.count; row++) {
        cutter.messages(rowsOf(batch, row, row + 1));
        cutter.flush();
      }
    });
  }
  const segments: Segment[] = [];
  for (const { content, marks: _marks, ...about } of cut)
    segments.push({ ...about, ...(await run.messages.add(content)) });
  const again = { ...record, segments };
  const stored = { ...entry, record: await run.records.add(encodeRecord(again)), packs: packsOfRecord(again) };
  const streams = [...run.known.values()].map((one) => (one.stream === stream ? stored : one));
  await run.commit({ tool: "", server: "", unexpected: [], streams });
}

/** The places of all copies of a record's index pages. */
export const pagesIn = ({ pages = [] }: StreamRecord): readonly PiecePlace[] => pages.flatMap(({ copies }) => copies);

/** Restores under another name, and compares all but that name. */
export async function assertRestores(
  story: RepositoryStory,
  expected: StreamContents,
  selection: Partial<StreamSelection>,
  repository = story.repository,
): Promise<void> {
  assertSameStream(expected, await story.restored(selection, repository), { streamConfig: ["name", "subjects"] });
}
