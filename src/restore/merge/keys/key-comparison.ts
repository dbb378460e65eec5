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

/** The flags of a key. "Old" is its newest entry in the backups, and "live" its newest one in the bucket. */
const Has = {
  old: 1,
  oldValue: 2,
  live: 4,
  liveValue: 8,
  /** The live entry has the old value. For a point in time, it must also be the same revision. */
  sameValue: 16,
  /** The old entry is later than the live one. */
  laterBackup: 32,
  /** Only the full history can decide: a deletion may be undone, times are out of order, or a mirror is newer. */
  doubt: 64,
  /** The result: the plan must look at it. */
  difference: 128,
  /** The newest entry before the loss is a value, and the live entry has that value. */
  valueBeforeLoss: 256,
  sameAsBeforeLoss: 512,
  /** Any backup before the loss has a value for it. */
  hadValue: 1024,
} as const;

type Origin = "backup" | "later backup" | "evidence" | "mirror" | "live";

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
 * Finds the keys of a KV bucket that may need a write, so that a plan for millions of keys fits in memory. The first
 * pass sees each backup, then each mirror, then the live bucket. The second keeps the entries of only the keys that
 * differ, for `planKeys`. A "reading" is one pass over one of those origins.
 *
 * Each key is a row number in typed arrays, which takes about 50 bytes plus its name.
 */
export class KeyComparison implements Disposable {
  readonly #situation: Pick<KeysSituation, "to" | "deletions" | "isForeign" | "selection">;
  readonly #keys = new SubjectTable();
  #flags = new Uint16Array(256);
  #oldSequence = new Float64Array(256);
  #oldTime = new BigInt64Array(256);
  #oldChecksum = new Uint32Array(256);
  #checksumBeforeLoss = new Uint32Array(256);
  /** The readings that have given the old entry, and that have last seen the key. They count from 1. */
  #oldReading = new Uint16Array(256);
  #lastReading = new Uint16Array(256);
  #readings = 0;
  readonly #lastMarkers = new Map<number, Pick<DeleteMarker, "sequence" | "timeMs">>();

  constructor(situation: Pick<KeysSituation, "to" | "deletions" | "isForeign" | "selection">) {
    this.#situation = situation;
  }

  /** The filter for the first pass over one origin. It keeps no entry. */
  comparing(origin: Origin): KeptKeys {
    const { to, deletions = [] } = this.#situation;
    const deletionsStart = Math.min(...deletions.map(({ after, earliest = after }) => earliest));
    // The live history supplies old values only for a point in time.
    const suppliesOldValues = origin !== "evidence" && (origin !== "live" || to !== undefined);
    return this.#reading((key, reading, message, isLater) => {
      const revision = toRevision(message);
      const { sequence, time, isMarker } = revision;
      if (isMarker && sequence > (this.#lastMarkers.get(key)?.sequence ?? deletionsStart)) {
        this.#lastMarkers.set(key, { sequence, timeMs: Number(time / 1_000_000n) });
        this.#setFlag(key, Has.doubt);
      }
      if (!isMarker && origin === "backup") this.#setFlag(key, Has.hadValue);
      if (isLater && origin === "mirror") this.#setFlag(key, Has.doubt);
      if (!isLater && suppliesOldValues) this.#recordOld(key, revision, reading, origin);
      if (origin === "live") this.#recordLive(key, revision);
      return false;
    });
  }

  #recordOld(key: number, { sequence, time, isMarker, checksum }: Revision, reading: number, origin: Origin): void {
    const oldTime = this.#oldTime[key] as bigint;
    const isNewer = time > oldTime || (time === oldTime && sequence > (this.#oldSequence[key] as number));
    if (this.#hasFlag(key, Has.old) && !isNewer) {
      // Within one origin, this means that the timestamps are out of order.
      if (this.#oldReading[key] === reading) this.#setFlag(key, Has.doubt);
      return;
    }
    this.#setFlag(key, Has.old);
    this.#setFlag(key, Has.oldValue, !isMarker);
    this.#oldSequence[key] = sequence;
    this.#oldTime[key] = time;
    this.#oldChecksum[key] = checksum;
    this.#oldReading[key] = reading;
    if (origin === "backup") {
      this.#setFlag(key, Has.valueBeforeLoss, !isMarker);
      this.#checksumBeforeLoss[key] = checksum;
    }
  }

  #recordLive(key: number, { sequence, time, isMarker, checksum }: Revision): void {
    const { to, isForeign } = this.#situation;
    const oldSequence = this.#oldSequence[key] as number;
    const oldTime = this.#oldTime[key] as bigint;
    const isSameRevision = sequence === oldSequence && time === oldTime;
    this.#setFlag(key, Has.live);
    this.#setFlag(key, Has.liveValue, !isMarker);
    // Without a point in time the key is left alone either way, so a checksum collision can only change a count.
    this.#setFlag(key, Has.sameValue, checksum === this.#oldChecksum[key] && (!to || isSameRevision));
    this.#setFlag(key, Has.laterBackup, !isForeign && sequence < oldSequence && time < oldTime);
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
      if (!this.#hasFlag(key, Has.old | Has.live | Has.doubt)) continue;
      if (!selection.isAll && !selection.has(this.#keys.text(key))) continue;
      const outcome = classifyKey(this.#flags[key] as number, to !== undefined);
      if (outcome === "differs") {
        this.#setFlag(key, Has.difference);
        differing.all++;
        if (this.#hasFlag(key, Has.live)) differing.live++;
      } else if (outcome === "rewritten") {
        rewritten.add(this.#keys.text(key));
        settled.newer++;
      } else if (outcome) {
        settled[outcome]++;
      }
    }
    const markers = Array.from(this.#lastMarkers, ([key, marker]) => {
      const hadValue = this.#hasFlag(key, Has.hadValue);
      return { ...marker, name: this.#keys.text(key), hadValue };
    });
    return { settled: { ...settled, ...rewritten.field }, differing, markers };
  }

  /** The filter for the second pass. It ignores keys that were created since the first. */
  differing(): KeptKeys {
    return this.#reading((key) => this.#hasFlag(key, Has.difference));
  }

  /** Frees the columns explicitly, because the contents that were read keep a reference to the comparison. */
  [Symbol.dispose](): void {
    this.#keys.free();
    this.#lastMarkers.clear();
    freeColumns(this.#flags, this.#oldSequence, this.#oldTime, this.#oldChecksum, this.#oldReading, this.#lastReading);
    freeColumns(this.#checksumBeforeLoss);
  }

  #reading(keeps: (key: number, reading: number, ...entry: Parameters<KeptKeys["keeps"]>) => boolean): KeptKeys {
    const reading = ++this.#readings;
    const kept = {
      leftOut: 0,
      keeps: (...[message, isLater]: Parameters<KeptKeys["keeps"]>): boolean => {
        const { subject } = message;
        const start = keyStart(subject);
        if (start === undefined) return false;
        const key = this.#keys.number(subject, start, subject.length - start);
        if (key === this.#flags.length) this.#grow();
        const isKept = keeps(key, reading, message, isLater);
        if (!isKept && this.#lastReading[key] !== reading) kept.leftOut++;
        this.#lastReading[key] = reading;
        return isKept;
      },
    };
    return kept;
  }

  #grow(): void {
    const size = 2 * this.#flags.length;
    this.#flags = grown(this.#flags, new Uint16Array(size));
    this.#oldSequence = grown(this.#oldSequence, new Float64Array(size));
    this.#oldTime = grown(this.#oldTime, new BigInt64Array(size));
    this.#oldChecksum = grown(this.#oldChecksum, new Uint32Array(size));
    this.#checksumBeforeLoss = grown(this.#checksumBeforeLoss, new Uint32Array(size));
    this.#oldReading = grown(this.#oldReading, new Uint16Array(size));
    this.#lastReading = grown(this.#lastReading, new Uint16Array(size));
  }
}

function toRevision({ sequence, time, headers, payload }: PassingMessage): Revision {
  const hasHeaders = headers.length > 0;
  const isMarker = hasHeaders && isKeyMarker(headerFields(headers));
  return { sequence, time, isMarker, checksum: crc32(payload, hasHeaders ? crc32(userHeaders(headers)) : 0) };
}

/** Undefined: the key neither had a value nor has one. It must agree with `planKeys` unless it answers "differs". */
function classifyKey(
  flags: number,
  isPointInTime: boolean,
): "differs" | "unchanged" | "newer" | "rewritten" | undefined {
  const has = (flag: number): boolean => (flags & flag) > 0;
  if (has(Has.doubt) || has(Has.laterBackup)) return "differs";
  if (!isPointInTime && has(Has.valueBeforeLoss) && has(Has.live) && !has(Has.sameAsBeforeLoss)) return "rewritten";
  if (!has(Has.oldValue) && !has(Has.liveValue)) return undefined;
  if (has(Has.oldValue) && has(Has.liveValue) && has(Has.sameValue))
    return isPointInTime || has(Has.valueBeforeLoss) ? "unchanged" : "newer";
  return has(Has.live) && !isPointInTime ? "newer" : "differs";
}
