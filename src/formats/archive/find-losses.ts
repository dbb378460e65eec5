import { countText } from "../../text/text.ts";
import type { IndexDb } from "../filestore/index-db.ts";
import { SequenceRanges } from "../sequence-ranges.ts";
import { sequenceRangeText } from "../sequence-text.ts";
import type { ArchiveProblem } from "./archive-report.ts";
import type { V1Evidence } from "./v1-evidence.ts";

/**
 * Finds messages that the index of a v1 archive calls live but its blocks lack. Servers from 2.10 to 2.14 silently skip
 * a block when an older one is evicted during the snapshot; only the index, written last, reveals it. Messages after
 * the last copied record are no loss: they arrived too late for the snapshot. Pure.
 */
export function findArchiveLosses(evidence: V1Evidence, live: SequenceRanges, matches: boolean): ArchiveProblem[] {
  const { indexDb } = evidence;
  if (indexDb) return [...lossesByIndex(evidence, indexDb, matches)];
  return [...lossesByBlockIndexes(evidence, live)];
}

/** Returns the sequences that the index calls live and no block has, up to the last copied record. Pure. */
export function missingByIndex(evidence: V1Evidence, index: IndexDb): SequenceRanges {
  const { stored, indexFirst } = evidence;
  const erased = evidence.erased.build();
  const tombstones = evidence.tombstones.build();
  // An index that was written first does not know what was deleted while the blocks were copied.
  const gone = indexFirst ? erased.union(tombstones) : new SequenceRanges();
  return liveByIndex(index, { tombstones, erased }).upTo(lastCopied(evidence)).difference(stored).difference(gone);
}

const lastCopied = ({ stored, erased }: V1Evidence): number => Math.max(stored.last, erased.build().last);

function* lossesByIndex(evidence: V1Evidence, index: IndexDb, matches: boolean): Iterable<ArchiveProblem> {
  const { blocks, stored, indexFirst } = evidence;
  const copied = lastCopied(evidence);
  const missing = missingByIndex(evidence, index);
  const inAbsentBlocks = new SequenceRanges();
  for (const { number, first, last, messages } of index.blocks) {
    if (messages === 0) continue;
    if (blocks.has(number)) continue;
    inAbsentBlocks.appendRun(first, last);
    const absent = missing.countUpTo(last) - missing.countUpTo(first - 1);
    if (absent === 0) continue;
    const entry = `msgs/${number}.blk`;
    const what = `${countText(absent, "message")} in block ${number} (${sequenceRangeText(first, last)})`;
    if (indexFirst && last < stored.first) {
      const message = `${what} ${absent === 1 ? "was" : "were"} deleted before the server copied the block`;
      yield { code: "evicted-block", severity: "note", entry, message, first, last, count: absent };
    } else {
      const message = `the server skipped ${what}`;
      yield { code: "missing-block", severity: "fatal", entry, message, first, last, count: absent };
    }
  }
  const inside = missing.difference(inAbsentBlocks);
  if (inside.count > 0) {
    const { first, last, count } = inside;
    const message = `the archived blocks are missing ${countText(count, "message")} (${sequenceRangeText(first, last)})`;
    yield { code: "missing-messages", severity: indexFirst ? "note" : "fatal", message, first, last, count };
  }
  const erased = evidence.erased.build();
  const tombstones = evidence.tombstones.build();
  const newer = liveByIndex(index, { tombstones, erased }).above(copied);
  if (newer.count > 0) {
    const { first, last, count } = newer;
    const message = `the snapshot does not include ${countText(count, "newer message")} after sequence ${copied}`;
    yield { code: "newer-than-copy", severity: "note", message, first, last, count };
  }
  if (!isConsistent(index)) {
    const message =
      `index.db is inconsistent (message count: ${index.messages}, messages listed: ${index.live.count}). ` +
      "The server will rebuild the index from the message blocks";
    yield { code: "index-counts", severity: "note", entry: "msgs/index.db", message };
  } else if (!matches) {
    const message = "index.db does not match the last block. The server will rebuild the index from the message blocks";
    yield { code: "index-outdated", severity: "note", entry: "msgs/index.db", message };
  }
}

function* lossesByBlockIndexes(evidence: V1Evidence, live: SequenceRanges): Iterable<ArchiveProblem> {
  for (const [block, index] of evidence.blockIndexes) {
    const { firstSequence: first, lastSequence: last, messages } = index;
    if (evidence.blocks.has(block) || messages === 0) continue;
    const message = `block ${block} is missing (${countText(messages, "message")}, ${sequenceRangeText(first, last)})`;
    yield {
      code: "missing-block",
      severity: "fatal",
      entry: `msgs/${block}.blk`,
      message,
      first,
      last,
      count: messages,
    };
  }
  let present = new SequenceRanges();
  for (const [block, index] of evidence.blockIndexes) {
    if (evidence.blocks.has(block)) present = present.runs === 0 ? copy(index.live) : append(present, index.live);
  }
  const missing = present.difference(live);
  if (missing.count === 0) return;
  const { first, last, count } = missing;
  const message = `the archived blocks are missing ${countText(count, "message")} (${sequenceRangeText(first, last)})`;
  yield { code: "missing-messages", severity: "fatal", message, first, last, count };
}

function copy(ranges: SequenceRanges): SequenceRanges {
  return SequenceRanges.from(ranges);
}

function append(to: SequenceRanges, from: SequenceRanges): SequenceRanges {
  for (const [first, last] of from) to.appendRun(first, last);
  return to;
}

/** Whether an index lists as many messages as it counts. Servers ignore it otherwise. Pure. */
export function isConsistent({ live, messages }: IndexDb): boolean {
  return live.count === messages;
}

/**
 * Returns the sequences that an `index.db` calls live, whether or not their blocks are in the archive. If a stream is
 * purged up to its last sequence while that message is deleted, servers from 2.10 to 2.14 still list the purged
 * messages but count none. At their next start they ignore such an index and use the records. So this removes as many
 * listed messages as the index's own count demands: first those with tombstones or erased records, then those before
 * its first sequence. Pure.
 */
export function liveByIndex(
  index: IndexDb,
  { tombstones, erased }: { readonly tombstones: SequenceRanges; readonly erased: SequenceRanges },
): SequenceRanges {
  const { live, messages, firstSequence } = index;
  if (live.count <= messages) return live;
  const notDeleted = live.difference(tombstones).difference(erased);
  return notDeleted.count <= messages ? notDeleted : notDeleted.above(firstSequence - 1);
}
