import { crc32 } from "node:zlib";
import { headerFields, isKeyMarker } from "../../../formats/header-block.ts";
import type { PassingMessage } from "../../../formats/message-batches.ts";
import { freeColumns, grown } from "../../../formats/subjects/columns.ts";
import { SubjectTable } from "../../../formats/subjects/subject-table.ts";
import type { KeptKeys } from "./bucket-contents.ts";
import { keyStart } from "./bucket-entry.ts";
import { toMarkerPosition } from "./deleted-by-accident.ts";
import {
  type DeleteMarker,
  type DetectedDeletion,
  isLaterMarker,
  type MarkerPosition,
  mayBelongTo,
} from "./deletion-extent.ts";
import { userHeaders } from "./entry-headers.ts";
import type { KeysSituation } from "./keys-situation.ts";
import { RewrittenKeys } from "./rewritten-keys.ts";

/** Where entries are read from. The live bucket must be scanned last, because it is compared with the others. */
type EntrySource =
  /** A backup, unless it is known to follow the loss. */
  | "backup"
  /** A backup from after the loss. */
  | "later backup"
  /** A backup between two events of one incident. It is no baseline for a key's previous value. */
  | "backup within incident"
  /** An extra backup from around a mass deletion. Only its delete markers matter here. */
  | "evidence"
  | "mirror"
  | "live";

// The comparison tracks three entries of each key. Each is a value or a delete marker, and has its own group of flags.
// All groups share one 16-bit word per key.

/**
 * The candidate for a restore: the newest entry in the backups and mirrors. With a point in time, it is the newest up to
 * that time, and may also come from the live bucket's history.
 */
const Wanted = { exists: 1, isValue: 2 } as const;

/** The newest entry in the live bucket. */
const Live = { exists: 4, isValue: 8, equalsWanted: 16, isRolledBack: 32, equalsBeforeLoss: 64 } as const;

/** The newest entry in the sources of the type "backup". `wasEverValue` also covers their older entries. */
const BeforeLoss = { isValue: 128, wasEverValue: 256 } as const;

/** Whether the second pass keeps the key. `isForced`: the three entries are not enough to rule out a write. */
const SecondPass = { isForced: 512, keepsKey: 1024 } as const;

const isSelectedFlag = 2048;

/** If patterns select no more keys than this, the first pass keeps their entries, and no second one is needed. */
const maxKeptAtOnce = 1000;

/** What the comparison needs of one message. */
interface Revision extends Pick<PassingMessage, "sequence" | "time"> {
  readonly isMarker: boolean;
  readonly checksum: number;
}

/** The result of the first pass. */
export interface ComparedKeys {
  /** The selected keys that certainly need no write, as a plan counts them. */
  readonly settled: NonNullable<KeysSituation["settled"]>;
  /** How many other keys need a second pass, and for how many of those the bucket has an entry. */
  readonly differing: { readonly all: number; readonly live: number };
  /** False if the entries that the first pass has kept are all that the plan needs. */
  readonly needsSecondPass: boolean;
  /** The markers around the mass deletions. It includes keys that are not selected, because they show the extent too. */
  readonly markers: readonly DeleteMarker[];
}

/**
 * Finds the keys of a KV bucket that may need a write, so that a plan for millions of keys fits in memory:
 * 1. The first pass scans each source through `comparing`, which records only flags and checksums.
 * 2. `conclude` counts the keys that need no write, and flags the others.
 * 3. The second pass scans the sources through `differing`, which keeps the flagged keys' entries for `planKeys`.
 *
 * A few keys that patterns select are kept by the first pass instead, and `planKeys` decides all of them.
 *
 * Each key has a row in several typed arrays, and takes about 50 bytes plus its name.
 */
export class KeyComparison implements Disposable {
  readonly #selection: KeysSituation["selection"];
  /** The bucket is reverted to a point in time. Otherwise only lost keys are restored. */
  readonly #isPointInTime: boolean;
  /** False for the backups of another installation. */
  readonly #hasComparableRevisions: boolean;
  readonly #predatesBackup: boolean;
  /** The mass deletions to undo. */
  readonly #deletions: readonly DetectedDeletion[];
  readonly #keys = new SubjectTable();
  #flags = new Uint16Array(256);
  #wantedSequence = new Float64Array(256);
  #wantedTime = new BigInt64Array(256);
  #wantedChecksum = new Uint32Array(256);
  #checksumBeforeLoss = new Uint32Array(256);
  /** The scan that supplied the wanted entry. Scans are numbered from 1. */
  #wantedScan = new Uint16Array(256);
  /** The scan that last saw the key, so that each scan counts a key only once. */
  #lastScan = new Uint16Array(256);
  #scanCount = 0;
  #selectedCount = 0;
  #isConcluded = false;
  /** The last delete marker of each key since the first mass deletion began. */
  readonly #lastMarkers = new Map<number, MarkerPosition>();

  constructor({
    to,
    deletions = [],
    isForeign,
    predatesBackup = false,
    selection,
  }: Pick<KeysSituation, "to" | "deletions" | "isForeign" | "predatesBackup" | "selection">) {
    this.#selection = selection;
    this.#isPointInTime = to !== undefined;
    this.#hasComparableRevisions = !isForeign;
    this.#predatesBackup = predatesBackup;
    this.#deletions = deletions;
  }

  /** The filter for the first pass over one source. It keeps the entries of at most a few selected keys. */
  comparing(source: EntrySource): KeptKeys {
    return this.#startScan((row, scan, message, isAfterPointInTime) => {
      const revision = toRevision(message);
      if (revision.isMarker) this.#recordMarker(row, revision);
      switch (source) {
        case "backup":
        case "backup within incident":
          if (!revision.isMarker) this.#setFlag(row, BeforeLoss.wasEverValue);
          if (!isAfterPointInTime) this.#recordWanted(row, revision, scan, source);
          break;
        case "later backup":
          if (!isAfterPointInTime) this.#recordWanted(row, revision, scan, source);
          break;
        case "mirror":
          // A later write in a mirror may have to be reverted, even if the bucket does not have it.
          if (isAfterPointInTime) this.#setFlag(row, SecondPass.isForced);
          else this.#recordWanted(row, revision, scan, source);
          break;
        case "live":
          if (this.#isPointInTime && !isAfterPointInTime) this.#recordWanted(row, revision, scan, source);
          this.#recordLive(row, revision);
          break;
        case "evidence":
          break;
      }
      return this.#hasFlag(row, SecondPass.keepsKey);
    });
  }

  get #keepsAllSelected(): boolean {
    return !this.#selection.isAll && this.#selectedCount <= maxKeptAtOnce;
  }

  #addKey(row: number): void {
    if (row === this.#flags.length) this.#grow();
    if (this.#isConcluded || this.#selection.isAll || !this.#selection.covers(this.#keys.text(row))) return;
    this.#selectedCount++;
    this.#setFlag(row, this.#keepsAllSelected ? isSelectedFlag | SecondPass.keepsKey : isSelectedFlag);
  }

  /** Remembers a delete marker that a mass deletion may have written, in which case the key will be restored. */
  #recordMarker(row: number, revision: Revision): void {
    const marker = toMarkerPosition(revision);
    if (!this.#deletions.some((deletion) => mayBelongTo(marker, deletion))) return;
    if (isLaterMarker(marker, this.#lastMarkers.get(row))) this.#lastMarkers.set(row, marker);
    this.#setFlag(row, SecondPass.isForced);
  }

  /** Makes the revision the wanted entry if it is the newest so far. */
  #recordWanted(
    row: number,
    { sequence, time, isMarker, checksum }: Revision,
    scan: number,
    source: EntrySource,
  ): void {
    const wantedTime = this.#wantedTime[row] as bigint;
    const isNewer = time > wantedTime || (time === wantedTime && sequence > (this.#wantedSequence[row] as number));
    if (this.#hasFlag(row, Wanted.exists) && !isNewer) {
      // Within one source, this means that the timestamps are out of order.
      if (this.#wantedScan[row] === scan) this.#setFlag(row, SecondPass.isForced);
      return;
    }
    this.#setFlag(row, Wanted.exists);
    this.#setFlag(row, Wanted.isValue, !isMarker);
    this.#wantedSequence[row] = sequence;
    this.#wantedTime[row] = time;
    this.#wantedChecksum[row] = checksum;
    this.#wantedScan[row] = scan;
    if (source === "backup") {
      this.#setFlag(row, BeforeLoss.isValue, !isMarker);
      this.#checksumBeforeLoss[row] = checksum;
    }
  }

  #recordLive(row: number, { sequence, time, isMarker, checksum }: Revision): void {
    const wantedSequence = this.#wantedSequence[row] as number;
    const wantedTime = this.#wantedTime[row] as bigint;
    this.#setFlag(row, Live.exists);
    this.#setFlag(row, Live.isValue, !isMarker);

    // A checksum can collide, so a point in time also requires the same revision. Without one, the key is left alone
    // either way, and a collision can only change a count.
    const isSameChecksum = checksum === this.#wantedChecksum[row];
    const isSameRevision = sequence === wantedSequence && time === wantedTime;
    this.#setFlag(row, Live.equalsWanted, isSameChecksum && (isSameRevision || !this.#isPointInTime));

    // This happens when a server returns with an old disk.
    const isOlderThanWanted = (this.#predatesBackup || sequence < wantedSequence) && time < wantedTime;
    this.#setFlag(row, Live.isRolledBack, this.#hasComparableRevisions && isOlderThanWanted);
    this.#setFlag(row, Live.equalsBeforeLoss, !isMarker && checksum === this.#checksumBeforeLoss[row]);
  }

  #hasFlag(row: number, anyOf: number): boolean {
    return ((this.#flags[row] as number) & anyOf) > 0;
  }

  #setFlag(row: number, flag: number, isSet = true): void {
    const flags = this.#flags[row] as number;
    this.#flags[row] = isSet ? flags | flag : flags & ~flag;
  }

  /** Call it once, after the first pass. It tests every name against the selection, which tracks unmatched patterns. */
  conclude(): ComparedKeys {
    this.#isConcluded = true;
    const selection = this.#selection;
    const settled = { unchanged: 0, newer: 0 };
    const differing = { all: 0, live: 0 };
    const rewritten = new RewrittenKeys();
    for (let row = 0; row < this.#keys.size; row++) {
      this.#setFlag(row, SecondPass.keepsKey, false);
      if (!this.#hasFlag(row, Wanted.exists | Live.exists | SecondPass.isForced)) continue;
      const isSelected = selection.isAll || (this.#hasFlag(row, isSelectedFlag) && selection.has(this.#keys.text(row)));
      if (!isSelected || this.#keepsAllSelected) continue;
      const outcome = classifyKey(this.#flags[row] as number, this.#isPointInTime);
      if (outcome === "differs") {
        this.#setFlag(row, SecondPass.keepsKey);
        differing.all++;
        if (this.#hasFlag(row, Live.exists)) differing.live++;
      } else if (outcome === "rewritten") {
        rewritten.add(this.#keys.text(row));
        settled.newer++;
      } else if (outcome !== "absent") {
        settled[outcome]++;
      }
    }
    const markers = Array.from(this.#lastMarkers, ([row, marker]) => {
      const hadValue = this.#hasFlag(row, BeforeLoss.wasEverValue);
      return { ...marker, name: this.#keys.text(row), hadValue };
    });
    const needsSecondPass = differing.all > 0 || this.#selectedCount > maxKeptAtOnce;
    return { settled: { ...settled, ...rewritten.field }, differing, needsSecondPass, markers };
  }

  /** The filter for the second pass. It ignores keys that were created since the first. */
  differing(): KeptKeys {
    return this.#startScan((row) => this.#hasFlag(row, SecondPass.keepsKey));
  }

  /** Frees the columns explicitly, because the contents that were read keep a reference to the comparison. */
  [Symbol.dispose](): void {
    this.#keys.free();
    this.#lastMarkers.clear();
    freeColumns(
      this.#flags,
      this.#wantedSequence,
      this.#wantedTime,
      this.#wantedChecksum,
      this.#wantedScan,
      this.#lastScan,
      this.#checksumBeforeLoss,
    );
  }

  /** The filter for one scan of a source. `visit` gets each entry with its row, and returns whether to keep it. */
  #startScan(
    visit: (row: number, scan: number, message: PassingMessage, isAfterPointInTime: boolean) => boolean,
  ): KeptKeys {
    const scan = ++this.#scanCount;
    const filter = {
      leftOut: 0,
      keeps: (message: PassingMessage, isAfterPointInTime: boolean): boolean => {
        const { subject } = message;
        const start = keyStart(subject);
        if (start === undefined) return false;
        const keyCount = this.#keys.size;
        const row = this.#keys.number(subject, start, subject.length - start);
        if (row === keyCount) this.#addKey(row);
        const isKept = visit(row, scan, message, isAfterPointInTime);
        if (!isKept && this.#lastScan[row] !== scan) filter.leftOut++;
        this.#lastScan[row] = scan;
        return isKept;
      },
    };
    return filter;
  }

  #grow(): void {
    const size = 2 * this.#flags.length;
    this.#flags = grown(this.#flags, new Uint16Array(size));
    this.#wantedSequence = grown(this.#wantedSequence, new Float64Array(size));
    this.#wantedTime = grown(this.#wantedTime, new BigInt64Array(size));
    this.#wantedChecksum = grown(this.#wantedChecksum, new Uint32Array(size));
    this.#checksumBeforeLoss = grown(this.#checksumBeforeLoss, new Uint32Array(size));
    this.#wantedScan = grown(this.#wantedScan, new Uint16Array(size));
    this.#lastScan = grown(this.#lastScan, new Uint16Array(size));
  }
}

function toRevision({ sequence, time, headers, payload }: PassingMessage): Revision {
  const hasHeaders = headers.length > 0;
  const isMarker = hasHeaders && isKeyMarker(headerFields(headers));
  return { sequence, time, isMarker, checksum: crc32(payload, hasHeaders ? crc32(userHeaders(headers)) : 0) };
}

/** Every outcome but `differs` is final, and must equal what `decideKey` would return for the key. */
type Outcome =
  /** It may need a write. */
  | "differs"
  /** It has no value, and should have none. */
  | "absent"
  | "unchanged"
  /** It was written after the backup, and is left alone. */
  | "newer"
  /** Like `newer`, and it had another value before the loss. The report names these keys. */
  | "rewritten";

function classifyKey(flags: number, isPointInTime: boolean): Outcome {
  const has = (flag: number): boolean => (flags & flag) > 0;
  // In these cases even a key with a live entry may need a write, which the rules below would miss.
  if (has(SecondPass.isForced) || has(Live.isRolledBack)) return "differs";

  const isAbsent = !has(Wanted.isValue) && !has(Live.isValue);
  const hasWantedValue = has(Wanted.isValue) && has(Live.isValue) && has(Live.equalsWanted);
  if (isPointInTime) {
    if (isAbsent) return "absent";
    return hasWantedValue ? "unchanged" : "differs";
  }

  // Only lost keys are restored, so a key with a live entry needs no write. It remains to decide how it is counted.
  if (!has(Live.exists)) return isAbsent ? "absent" : "differs";
  // This rule comes first: if a backup after the loss has the rewrite, the key would look absent or unchanged.
  if (has(BeforeLoss.isValue) && !has(Live.equalsBeforeLoss)) return "rewritten";
  if (isAbsent) return "absent";
  return hasWantedValue && has(BeforeLoss.isValue) ? "unchanged" : "newer";
}
