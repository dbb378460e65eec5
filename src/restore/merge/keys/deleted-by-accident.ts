import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import { Flag } from "../../../hints/flag.ts";
import { countText, shortNameList, timeText } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import { entryWord, type PlannedKey } from "../../plan/keys-plan.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { BucketEntry } from "./bucket-entry.ts";
import {
  classifyMarkers,
  type DeleteMarker,
  type DetectedDeletion,
  isAfterLastWrite,
  isLaterMarker,
  type MarkerCause,
  type MarkerPosition,
  mayBelongTo,
} from "./deletion-extent.ts";

/** The `reason` of a key that is restored only if the operator selects it. */
export const uncertainReason = "possibly deleted on purpose";

/** The pattern that selects every key or object. */
export const allKeysPattern = (kind: BucketKind): string => (kind === "objects" ? "*" : ">");

interface ClassifiedKey {
  readonly marker: DeleteMarker;
  readonly cause: MarkerCause;
  readonly deletion: DetectedDeletion;
}

/** If several mass deletions classify the same key, the highest rank wins. */
const causeRank: Readonly<Record<MarkerCause, number>> = { unrelated: 0, uncertain: 1, accident: 2 };

/**
 * Knows which keys were removed by a mass deletion (the "accident"), and which the application deleted on purpose. Each
 * mass deletion was detected in the sequence range (`after`, `upTo`]. It may have begun as early as `earliest`, and may
 * have continued past `upTo`.
 */
export class DeletedByAccident {
  readonly #deletions: readonly DetectedDeletion[];
  readonly #keys = new Map<string, ClassifiedKey>();

  constructor(deletions: readonly DetectedDeletion[], markers: readonly DeleteMarker[]) {
    this.#deletions = deletions;
    for (const deletion of deletions) {
      for (const [marker, cause] of classifyMarkers(markers, deletion)) {
        const previous = this.#keys.get(marker.name);
        if (!previous || causeRank[cause] > causeRank[previous.cause])
          this.#keys.set(marker.name, { marker, cause, deletion });
      }
    }
  }

  /** If the entry is a marker that a mass deletion wrote or may have written: the sequence after which that began. */
  startOf(entry: BucketEntry | undefined): number | undefined {
    if (!entry || entry.fingerprint !== undefined) return undefined;
    const { sequence } = entry;
    const key = this.#keys.get(entry.name);
    // If the accident took this key, every marker of the key since the start of the accident belongs to it.
    if (key && key.cause !== "unrelated") {
      const { after, earliest = after } = key.deletion;
      const start = key.marker.sequence > after ? after : earliest;
      if (sequence > start || isAfterLastWrite(toMarkerPosition(entry), key.deletion)) return start;
    }
    const isClassifiedAsUnrelated = key?.marker.sequence === sequence;
    if (isClassifiedAsUnrelated) return undefined;
    // Only the last marker of a key is classified. Any other counts if it lies in a detected range.
    return this.#deletions.find(({ after, upTo }) => sequence > after && sequence <= upTo)?.after;
  }

  /** Whether the entry is a delete marker that the undo takes back. */
  has(entry: BucketEntry | undefined): boolean {
    return this.startOf(entry) !== undefined;
  }

  causeOf(name: string): MarkerCause | undefined {
    return this.#keys.get(name)?.cause;
  }

  /** Tells the operator about each key that the plan restores or skips on weaker evidence than the detected range. */
  warnings(planned: readonly PlannedKey[], kind: BucketKind): readonly string[] {
    const hasMarkers = this.#deletions.some(({ after, upTo }) => upTo > after);
    const restored = planned.filter(({ action }) => action === "bring-back");
    // Revision 0 means that the live bucket has no entry for the key.
    const undated = restored.filter(({ key, revision }) => revision === 0 && !this.#keys.has(key));
    const continued = restored.flatMap(({ key }) => {
      const { marker, deletion } = this.#keys.get(key) ?? {};
      return marker && deletion && marker.sequence > deletion.upTo ? marker : [];
    });
    const skipped = planned.filter(({ reason }) => reason === uncertainReason);
    const describe = (names: readonly string[]): string =>
      `${countText(names.length, entryWord(kind))} (${visibleText(shortNameList(names.toSorted(), 3))})`;
    const warnings: string[] = [];
    if (continued.length > 0) {
      const endMs = continued.reduce((latest, { timeMs }) => Math.max(latest, timeMs), 0);
      const names = describe(continued.map(({ name }) => name));
      warnings.push(
        `deletions continued until ${timeText(new Date(endMs).toISOString())}, after the data loss was detected. The plan also restores ${names} from that period`,
      );
    }
    if (hasMarkers && undated.length > 0) {
      const names = describe(undated.map(({ key }) => key));
      warnings.push(`the plan also restores ${names} deleted at an unknown time (no delete marker was found)`);
    }
    if (skipped.length > 0) {
      warnings.push(
        `skipping ${describe(skipped.map(({ key }) => key))} that may have been deleted on purpose, so the data loss will remain unresolved. ` +
          `To restore the skipped ${entryWord(kind)}s, run the undo command with ${Flag.key} '${allKeysPattern(kind)}'. To accept the loss, use the release command`,
      );
    }
    return warnings;
  }
}

/** Pure. */
export const toMarkerPosition = ({ sequence, time }: Pick<BucketEntry, "sequence" | "time">): MarkerPosition => ({
  sequence,
  timeMs: Number(time / 1_000_000n),
});

/** Each key's last delete marker among those that may belong to a deletion. `KeyComparison` must agree. Pure. */
export function lastMarkers(
  allContents: readonly BucketContents[],
  deletions: readonly DetectedDeletion[],
  hadValue: (name: string) => boolean,
): DeleteMarker[] {
  const markers = new Map<string, DeleteMarker>();
  for (const contents of allContents) {
    for (const entry of contents.markers) {
      const { name } = entry;
      const position = toMarkerPosition(entry);
      // A recreated bucket may have a later marker under a lower sequence.
      if (!deletions.some((deletion) => mayBelongTo(position, deletion))) continue;
      if (isLaterMarker(position, markers.get(name)))
        markers.set(name, { ...position, name, hadValue: hadValue(name) });
    }
  }
  return [...markers.values()];
}
