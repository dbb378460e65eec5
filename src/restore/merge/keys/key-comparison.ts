import { crc32 } from "node:zlib";
import { headerFields, isKeyMarker } from "../../../formats/header-block.ts";
import type { PassingMessage } from "../../../formats/message-batches.ts";
import { freeColumns, grown } from "../../../formats/subjects/columns.ts";
import { SubjectTable } from "../../../formats/subjects/subject-table.ts";
import type { KeptKeys } from "./bucket-contents.ts";
import { keyStart } from "./bucket-entry.ts";
import type { DeleteMarker } from "./deletion-extent.ts";
import { userHeaders } from "./entry-headers.ts";
import type { KeysSituation } from "./keys-situation.ts";
import { RewrittenKeys } from "./rewritten-keys.ts";

/** Where entries are read from. The live bucket must be scanned last, because it is compared with the others. */
type EntrySource =
  /** A backup, unless it is known to follow the loss. */
  | "backup"
  /** A backup from after the loss. */
  | "later backup"
  /** An extra backup from around a mass deletion. Only its delete markers matter here. */
  | "evidence"
  | "mirror"
  | "live";

/**
 * The flags of a key. They describe three of its entries, each of which is a value or a delete marker:
 * - Wanted: the candidate for a restore, which is the newest entry in the backups and mirrors. With a point in time, it
 *   is the newest up to that time, and may also come from the live bucket's history.
 * - Before the loss: the newest entry in the sources of the type "backup".
 * - Live: the newest entry in the bucket.
 */
const Has = {
  wantedEntry: 1,
  wantedValue: 2,
  liveEntry: 4,
  liveValue: 8,
  /** The live entry has the wanted checksum. For a point in time, it must also be the same revision. */
  sameAsWanted: 16,
  /** The live entry is older than the wanted one, as after a server has returned with an old disk. */
  rolledBack: 32,
  /** Only the full history can decide: a deletion may be undone, times are out of order, or a mirror is newer. */
  doubt: 64,
  /** The result of the first pass: the second pass must keep the key's entries. */
  difference: 128,
  /** The entry before the loss is a value. */
  valueBeforeLoss: 256,
  /** The live entry has that value. */
  sameAsBeforeLoss: 512,
  /** Any revision before the loss is a value, even if a delete marker followed it. */
  anyValueBeforeLoss: 1024,
} as const;

/** What the comparison needs of one message. */
interface Revision extends Pick<PassingMessage, "sequence" | "time"> {
  readonly isMarker: boolean;
  readonly checksum: number;
}

/** The result of the first pass. */
export interface ComparedKeys {
  /** The selected keys that certainly need no write, as a plan counts them. */
  readonly settled: NonNullable<KeysSituation["settled"]>;
  /** How many other keys were selected, and for how many of those the bucket has an entry. */
  readonly differing: { readonly all: number; readonly live: number };
  /** The markers around the mass deletions. It includes keys that are not selected, because they show the extent too. */
  readonly markers: readonly DeleteMarker[];
}

/**
 * Finds the keys of a KV bucket that may need a write, so that a plan for millions of keys fits in memory:
 * 1. The first pass scans each source through `comparing`, which records only flags and checksums.
 * 2. `conclude` counts the keys that need no write, and flags the others.
 * 3. The second pass scans the sources through `differing`, which keeps the flagged keys' entries for `planKeys`.
 *
 * In the methods, `key` is a row number in typed arrays. A key takes about 50 bytes plus its name. `to` is the point in
 * time ("the moment") to revert to. Without it, only lost keys are restored.
 */
export class KeyComparison implements Disposable {
  readonly #situation: Pick<KeysSituation, "to" | "deletions" | "isForeign" | "selection">;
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
  /** The last delete marker of each key since the first mass deletion began. */
  readonly #lastMarkers = new Map<number, Pick<DeleteMarker, "sequence" | "timeMs">>();

  constructor(situation: Pick<KeysSituation, "to" | "deletions" | "isForeign" | "selection">) {
    this.#situation = situation;
  }

  /** The filter for the first pass over one source. It keeps no entry. */
  comparing(source: EntrySource): KeptKeys {
    const { to, deletions = [] } = this.#situation;
    // Without mass deletions this is Infinity, so no marker is recorded.
    const deletionsStart = Math.min(...deletions.map(({ after, earliest = after }) => earliest));
    // The live history supplies wanted entries only for a point in time.
    const suppliesWanted = source !== "evidence" && (source !== "live" || to !== undefined);
    return this.#startScan((key, scan, message, isAfterMoment) => {
      const revision = toRevision(message);
      const { sequence, time, isMarker } = revision;
      if (isMarker && sequence > (this.#lastMarkers.get(key)?.sequence ?? deletionsStart)) {
        this.#lastMarkers.set(key, { sequence, timeMs: Number(time / 1_000_000n) });
        this.#setFlag(key, Has.doubt);
      }
      if (!isMarker && source === "backup") this.#setFlag(key, Has.anyValueBeforeLoss);
      if (isAfterMoment && source === "mirror") this.#setFlag(key, Has.doubt);
      if (!isAfterMoment && suppliesWanted) this.#recordWanted(key, revision, scan, source);
      if (source === "live") this.#recordLive(key, revision);
      return false;
    });
  }

  #recordWanted(
    key: number,
    { sequence, time, isMarker, checksum }: Revision,
    scan: number,
    source: EntrySource,
  ): void {
    const wantedTime = this.#wantedTime[key] as bigint;
    const isNewer = time > wantedTime || (time === wantedTime && sequence > (this.#wantedSequence[key] as number));
    if (this.#hasFlag(key, Has.wantedEntry) && !isNewer) {
      // Within one source, this means that the timestamps are out of order.
      if (this.#wantedScan[key] === scan) this.#setFlag(key, Has.doubt);
      return;
    }
    this.#setFlag(key, Has.wantedEntry);
    this.#setFlag(key, Has.wantedValue, !isMarker);
    this.#wantedSequence[key] = sequence;
    this.#wantedTime[key] = time;
    this.#wantedChecksum[key] = checksum;
    this.#wantedScan[key] = scan;
    if (source === "backup") {
      this.#setFlag(key, Has.valueBeforeLoss, !isMarker);
      this.#checksumBeforeLoss[key] = checksum;
    }
  }

  #recordLive(key: number, { sequence, time, isMarker, checksum }: Revision): void {
    const { to, isForeign } = this.#situation;
    const wantedSequence = this.#wantedSequence[key] as number;
    const wantedTime = this.#wantedTime[key] as bigint;
    const isSameRevision = sequence === wantedSequence && time === wantedTime;
    this.#setFlag(key, Has.liveEntry);
    this.#setFlag(key, Has.liveValue, !isMarker);
    // Without a point in time the key is left alone either way, so a checksum collision can only change a count.
    this.#setFlag(key, Has.sameAsWanted, checksum === this.#wantedChecksum[key] && (!to || isSameRevision));
    // The revisions of backups from another installation cannot be compared with the live ones.
    this.#setFlag(key, Has.rolledBack, !isForeign && sequence < wantedSequence && time < wantedTime);
    this.#setFlag(key, Has.sameAsBeforeLoss, !isMarker && checksum === this.#checksumBeforeLoss[key]);
  }

  #hasFlag(key: number, anyOf: number): boolean {
    return ((this.#flags[key] as number) & anyOf) > 0;
  }

  #setFlag(key: number, flag: number, isSet = true): void {
    const flags = this.#flags[key] as number;
    this.#flags[key] = isSet ? flags | flag : flags & ~flag;
  }

  /** Call it once, after the first pass. It tests every name against the selection, which tracks unmatched patterns. */
  conclude(): ComparedKeys {
    const { selection, to } = this.#situation;
    const settled = { unchanged: 0, newer: 0 };
    const differing = { all: 0, live: 0 };
    const rewritten = new RewrittenKeys();
    for (let key = 0; key < this.#keys.size; key++) {
      if (!this.#hasFlag(key, Has.wantedEntry | Has.liveEntry | Has.doubt)) continue;
      if (!selection.isAll && !selection.has(this.#keys.text(key))) continue;
      const outcome = classifyKey(this.#flags[key] as number, to !== undefined);
      if (outcome === "differs") {
        this.#setFlag(key, Has.difference);
        differing.all++;
        if (this.#hasFlag(key, Has.liveEntry)) differing.live++;
      } else if (outcome === "rewritten") {
        rewritten.add(this.#keys.text(key));
        settled.newer++;
      } else if (outcome !== "absent") {
        settled[outcome]++;
      }
    }
    const markers = Array.from(this.#lastMarkers, ([key, marker]) => {
      const hadValue = this.#hasFlag(key, Has.anyValueBeforeLoss);
      return { ...marker, name: this.#keys.text(key), hadValue };
    });
    return { settled: { ...settled, ...rewritten.field }, differing, markers };
  }

  /** The filter for the second pass. It ignores keys that were created since the first. */
  differing(): KeptKeys {
    return this.#startScan((key) => this.#hasFlag(key, Has.difference));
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
    );
    freeColumns(this.#checksumBeforeLoss);
  }

  /** The filter for one scan of a source. `visit` gets each entry with its row, and returns whether to keep it. */
  #startScan(visit: (key: number, scan: number, message: PassingMessage, isAfterMoment: boolean) => boolean): KeptKeys {
    const scan = ++this.#scanCount;
    const filter = {
      leftOut: 0,
      keeps: (message: PassingMessage, isAfterMoment: boolean): boolean => {
        const { subject } = message;
        const start = keyStart(subject);
        if (start === undefined) return false;
        const key = this.#keys.number(subject, start, subject.length - start);
        if (key === this.#flags.length) this.#grow();
        const isKept = visit(key, scan, message, isAfterMoment);
        if (!isKept && this.#lastScan[key] !== scan) filter.leftOut++;
        this.#lastScan[key] = scan;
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
  if (has(Has.doubt) || has(Has.rolledBack)) return "differs";

  const isAbsent = !has(Has.wantedValue) && !has(Has.liveValue);
  const hasWantedValue = has(Has.wantedValue) && has(Has.liveValue) && has(Has.sameAsWanted);
  if (isPointInTime) {
    if (isAbsent) return "absent";
    return hasWantedValue ? "unchanged" : "differs";
  }

  // Only lost keys are restored, so a key with a live entry needs no write. It remains to decide how it is counted.
  if (!has(Has.liveEntry)) return isAbsent ? "absent" : "differs";
  // This rule comes first: if a backup after the loss has the rewrite, the key would look absent or unchanged.
  if (has(Has.valueBeforeLoss) && !has(Has.sameAsBeforeLoss)) return "rewritten";
  if (isAbsent) return "absent";
  return hasWantedValue && has(Has.valueBeforeLoss) ? "unchanged" : "newer";
}
