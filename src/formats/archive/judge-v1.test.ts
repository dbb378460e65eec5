import { decisionTable } from "../../../test/support/decision-table.ts";
import { metaEntries, type TestEntry } from "../../../test/support/test-archive.ts";
import { blk, idx, index, inspect, lastChecksum, range } from "../../../test/support/v1-entries.ts";

const first = blk(1, range(1, 10));
const second = blk(2, range(11, 20));
const empty = blk(2, []);

const matches = (entries: readonly TestEntry[]): boolean => inspect([...metaEntries("S"), ...entries]).indexMatches;
const ofFirst = { blocks: [{ number: 1, first: 1, last: 10 }], lastChecksum: lastChecksum(first) };

decisionTable("index.db", matches, {
  "matches if it ends with the last record": [[first, index(ofFirst)], true],
  "does not match if it ends with another record": [[first, index({ ...ofFirst, lastChecksum: 1n })], false],
  "does not match if a newer block follows": [[first, second, index(ofFirst)], false],
  "does not match if its last block is missing": [[index(ofFirst)], false],
  "does not match if its counts contradict each other": [[first, index({ ...ofFirst, messages: 11 })], false],
});

const firstIdx = idx(1, { first: 1, last: 10, deleted: [], bytes: 320, checksum: lastChecksum(first) });
const secondIdx = (last: number, checksum: bigint): TestEntry =>
  idx(2, { first: 11, last, deleted: [], bytes: 32 * (last - 10), checksum });
const withSecond = (...entries: readonly TestEntry[]): readonly TestEntry[] => [firstIdx, first, ...entries];

decisionTable("the indexes of single blocks", matches, {
  "match if each ends with its block's last record": [withSecond(secondIdx(20, lastChecksum(second)), second), true],
  "do not match if one ends with another record": [withSecond(secondIdx(20, 1n), second), false],
  "do not match if a block has none": [withSecond(second), false],
  "match with any checksum if block and index are empty": [withSecond(secondIdx(10, 1n), empty), true],
  "do not match if only the block is empty": [withSecond(secondIdx(20, 1n), empty), false],
  "do not match if only the index is empty": [withSecond(secondIdx(10, 1n), second), false],
  "do not match if there are none": [[], false],
});
