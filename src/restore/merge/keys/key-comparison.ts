import { crc32 } from "node:zlib";
import { headerFields, isKeyMarker } from "../../../formats/header-block.ts";
import { freeColumns, grown } from "../../../formats/subjects/columns.ts";
import { SubjectTable } from "../../../formats/subjects/subject-table.ts";
import type { KeptKeys } from "./bucket-contents.ts";
import { keyStart } from "./bucket-entry.ts";
import type { DeleteMarker } from "./deletion-extent.ts";
import { userHeaders } from "./entry-headers.ts";
import type { KeysSituation } from "./plan-keys.ts";
import { RewrittenKeys } from "./rewritten-keys.ts";

/** The flags of a key. "Old" is its newest entry in the backups, and "live" its newest one in the bucket. */
const Has = {
  old: 1,
  oldValue: 2,
  live: 4,
  liveValue: 8,
  /** The live entry has the old value. For a moment: it is the old entry itself. */
  sameValue: 16,
  /** The old entry is later than the live one. */
  laterBackup: 32,
  /** A deletion that may be undone, times that do not ascend, or a later write in a mirror. Only the whole history tells what counts. */
  doubt: 64,
  /** The result: the plan must look at it. */
  difference: 128,
  /** The newest entry before the loss is a value, and the live entry has that value. */
  valueBeforeLoss: 256,
  sameAsBeforeLoss: 512,
  /** Any backup before the loss has a value for it. */
  hadValue: 1024,
} as const;

const ofLiveEntry = Has.liveValue | Has.sameValue | Has.laterBackup | Has.sameAsBeforeLoss;

/** What a first reading has shown. */
export interface ComparedKeys {
  /** The selected keys that certainly need no write, as a plan counts them. */
  readonly settled: NonNullable<KeysSituation["settled"]>;
  /** How many other keys were selected, and for how many of those the bucket has an entry. */
  readonly differing: { readonly all: number; readonly live: number };
  /** The markers around the mass deletions. It includes keys that are not selected, because they show the extent too. */
  readonly markers: readonly DeleteMarker[];
}

/**
 * Finds the keys of a KV bucket that may need a write, in about 50 bytes and the name of each key. It sees each backup,
 * then each mirror, then the live bucket. A second reading then keeps the entries of only those keys, for `planKeys`.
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

  /** For the first reading of a place. It keeps no entry. */
  comparing(place: "backup" | "later backup" | "evidence" | "mirror" | "live"): KeptKeys {
    const { to, deletions = [], isForeign } = this.#situation;
    const deletionsStart = Math.min(...deletions.map(({ after, earliest = after }) => earliest));
    return this.#reading((key, reading, { sequence, time, headers, payload }, isLater) => {
      const hasHeaders = headers.length > 0;
      const isMarker = hasHeaders && isKeyMarker(headerFields(headers));
      const checksum = crc32(payload, hasHeaders ? crc32(userHeaders(headers)) : 0);
      let flags = this.#flags[key] as number;
      if (isMarker && sequence > (this.#lastMarkers.get(key)?.sequence ?? deletionsStart)) {
        this.#lastMarkers.set(key, { sequence, timeMs: Number(time / 1_000_000n) });
        flags |= Has.doubt;
      }
      if (!isMarker && place === "backup") flags |= Has.hadValue;
      if (isLater && place === "mirror") flags |= Has.doubt;
      if (!isLater && place !== "evidence" && (place !== "live" || to)) {
        const oldTime = this.#oldTime[key] as bigint;
        if (
          !(flags & Has.old) ||
          time > oldTime ||
          (time === oldTime && sequence > (this.#oldSequence[key] as number))
        ) {
          flags = (flags & ~Has.oldValue) | Has.old | (isMarker ? 0 : Has.oldValue);
          this.#oldSequence[key] = sequence;
          this.#oldTime[key] = time;
          this.#oldChecksum[key] = checksum;
          this.#oldReading[key] = reading;
          if (place === "backup") {
            flags = (flags & ~Has.valueBeforeLoss) | (isMarker ? 0 : Has.valueBeforeLoss);
            this.#checksumBeforeLoss[key] = checksum;
          }
        } else if (this.#oldReading[key] === reading) flags |= Has.doubt;
      }
      if (place === "live") {
        const oldSequence = this.#oldSequence[key] as number;
        const oldTime = this.#oldTime[key] as bigint;
        // Without a moment both answers leave the key alone. So only a count depends on the checksum alone.
        const isSame = checksum === this.#oldChecksum[key] && (!to || (sequence === oldSequence && time === oldTime));
        const isOutdated = !isForeign && sequence < oldSequence && time < oldTime;
        flags = (flags & ~ofLiveEntry) | Has.live;
        flags |= (isMarker ? 0 : Has.liveValue) | (isSame ? Has.sameValue : 0) | (isOutdated ? Has.laterBackup : 0);
        if (!isMarker && checksum === this.#checksumBeforeLoss[key]) flags |= Has.sameAsBeforeLoss;
      }
      this.#flags[key] = flags;
      return false;
    });
  }

  /** To be called once, after the first reading of the live bucket. It shows the selection every name. */
  conclude(): ComparedKeys {
    const { selection, to } = this.#situation;
    const settled = { unchanged: 0, newer: 0 };
    const differing = { all: 0, live: 0 };
    const rewritten = new RewrittenKeys();
    for (let key = 0; key < this.#keys.size; key++) {
      const flags = this.#flags[key] as number;
      if (!(flags & (Has.old | Has.live | Has.doubt)) || !(selection.isAll || selection.has(this.#keys.text(key))))
        continue;
      const outcome = outcomeOf(flags, to !== undefined);
      if (outcome === "differs") {
        this.#flags[key] = flags | Has.difference;
        differing.all++;
        if (flags & Has.live) differing.live++;
      } else if (outcome) settled[outcome === "rewritten" ? "newer" : outcome]++;
      if (outcome === "rewritten") rewritten.add(this.#keys.text(key));
    }
    const markers = Array.from(this.#lastMarkers, ([key, marker]) => {
      const hadValue = ((this.#flags[key] as number) & Has.hadValue) > 0;
      return { ...marker, name: this.#keys.text(key), hadValue };
    });
    return { settled: { ...settled, ...rewritten.field }, differing, markers };
  }

  /** For the second reading of a place. A key that has come since the first one is newer than the plan. */
  differing(): KeptKeys {
    return this.#reading((key) => ((this.#flags[key] as number) & Has.difference) > 0);
  }

  /** The contents that were read outlive the comparison, and refer to it. */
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

/** Undefined: the key neither had a value nor has one. It must agree with `planKeys` unless it answers "differs". */
function outcomeOf(flags: number, isMoment: boolean): "differs" | "unchanged" | "newer" | "rewritten" | undefined {
  const has = (flag: number): boolean => (flags & flag) > 0;
  if (has(Has.doubt) || has(Has.laterBackup)) return "differs";
  if (!isMoment && has(Has.valueBeforeLoss) && has(Has.live) && !has(Has.sameAsBeforeLoss)) return "rewritten";
  if (!has(Has.oldValue) && !has(Has.liveValue)) return undefined;
  if (has(Has.oldValue) && has(Has.liveValue) && has(Has.sameValue))
    return isMoment || has(Has.valueBeforeLoss) ? "unchanged" : "newer";
  return has(Has.live) && !isMoment ? "newer" : "differs";
}
