// The kernels' exports. The caller manages the memory: addresses are plain numbers, and nothing is allocated here.
import { crc32c, crcInit } from "./crc32c";
import { deliveryCount, deliveryNeed, deliveryPending, scanDeliveries } from "./delivery-scan";
import { buildEntries, entryRows } from "./entry-build";
import { entryCount, entryNeed, entryStop, scanEntries } from "./entry-scan";
import { highwayHash, highwayKey } from "./highwayhash";
import { escapeInit, escapeJson, escapeStop } from "./json-escape";
import { buildRecords, buildRows, buildSkipped, buildStop } from "./record-build";
import { recordCount, recordNeed, recordStop, scanRecords } from "./record-scan";
import { s2DecodeBlock, s2Init } from "./s2-decode";
import { s2EncodeBlock } from "./s2-encode";
import { countedRows, countRoom, countSubjects, moveSubjects } from "./subject-count";

export {
  buildEntries, buildRecords, buildSkipped, countSubjects, crc32c, highwayKey, moveSubjects, s2DecodeBlock, s2EncodeBlock,
  escapeJson, scanDeliveries, scanEntries, scanRecords,
};

/** Fills the tables. Must be called once before anything else. */
export function init(): void {
  s2Init();
  crcInit();
  escapeInit();
}
/** Start of the caller's memory. */
export function heapBase(): usize { return __heap_base; }

export function highway64(at: usize, length: usize): u64 { return highwayHash(0, 0, at, length); }

// Results of the last scan.
export function scannedRecords(): i32 { return recordCount; }
export function recordsStop(): i32 { return recordStop; }
export function recordsNeed(): usize { return recordNeed; }
export function scannedEntries(): i32 { return entryCount; }
export function entriesStop(): i32 { return entryStop; }
export function entriesNeed(): usize { return entryNeed; }
export function scannedDeliveries(): i32 { return deliveryCount; }
export function deliveriesNeed(): usize { return deliveryNeed; }
export function deliveriesPending(): f64 { return deliveryPending; }

// Results of the last build.
export function builtEntries(): i32 { return entryRows; }
export function builtRows(): i32 { return buildRows; }
export function buildStopped(): i32 { return buildStop; }

export function escapeStopped(): usize { return escapeStop; }

// Results of the last count.
export function subjectsCounted(): i32 { return countedRows; }
export function subjectsRoom(): i32 { return countRoom; }
