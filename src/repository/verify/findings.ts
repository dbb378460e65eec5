import { asRelightError, type ErrorCode, isRelightError } from "../../errors.ts";
import { countText } from "../../text/text.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import { type AffectedBackups, damagedOffset, isOfPack, type ReadFailure } from "../reports/read-failures.ts";
import type { Repository } from "../repository.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { NeededPieces } from "../snapshots/needed-pieces.ts";
import { scanSnapshots } from "../snapshots/scan-snapshots.ts";
import { isStoreRefusal } from "../store/store.ts";

interface Users {
  /** Streams that need it: "APP/ORDERS". */
  readonly streams: readonly string[];
  /** Ids of the snapshots that need it, oldest first. */
  readonly snapshots: readonly string[];
}

/** A missing, corrupt or overwritten object. */
export interface Damage extends Users {
  readonly code: ErrorCode;
  /** The object: "packs/5f1c...". */
  readonly object: string;
  readonly text: string;
  /** Set if only some segments of a pack are damaged: where they begin. */
  readonly offsets?: readonly number[] | undefined;
}

/** What a failed read shows. Like a verification, it has offsets only for a pack. Pure. */
export function failureDamage(failure: ReadFailure, backups?: AffectedBackups): Damage {
  const { code, object, text } = failure;
  const offset = isOfPack(failure) ? damagedOffset(failure) : undefined;
  const users = { streams: backups?.streams ?? [], snapshots: backups ? [backups.snapshot] : [] };
  return { code, object, text, ...users, ...(offset !== undefined && { offsets: [offset] }) };
}

/** The objects that the store does not give out, for one reason. They may well be whole. */
export interface Unavailable extends Users {
  /** OBJECT_ARCHIVED, STORE_DENIED, STORE_FAILED or FILE_SYSTEM. */
  readonly code: ErrorCode;
  readonly objects: readonly string[];
  /** The error for the first object. */
  readonly text: string;
  readonly hint: string;
}

/** "1 object damaged, 3 objects archived". Empty if nothing is wrong. */
export function findingsText(found: {
  readonly damages: readonly Damage[];
  readonly unavailable?: readonly Unavailable[];
}): string {
  const { damages, unavailable = [] } = found;
  const others = unavailable.map(
    ({ code, objects }) =>
      `${countText(objects.length, "object")} ${code === "OBJECT_ARCHIVED" ? "archived" : "unreadable"}`,
  );
  return [...(damages.length > 0 ? [`${countText(damages.length, "object")} damaged`] : []), ...others].join(", ");
}

/** What a verification has found about one object. */
export interface Finding extends Omit<Damage, keyof Users> {
  /** Set if the object is unavailable, and not damaged. */
  readonly hint?: string;
}

/** Says what an error means for the object that was read. Throws WRONG_KEY. */
export function toFinding(error: unknown, object: string): Finding {
  if (isRelightError(error, "WRONG_KEY")) throw error;
  const { code, message, hint } = asRelightError(error);
  if (code === "STORE_FAILED" || isStoreRefusal(error)) return { code, object, text: message, hint };
  const text = error instanceof TypeError ? error.message : message.replace(object, "object");
  return { code: code === "INTERNAL" ? "REPOSITORY_DAMAGED" : code, object, text };
}

/** Tells damage from unavailable objects, and adds the streams and snapshots that need them. */
export async function sortFindings(
  catalogue: Pick<Repository, "snapshots" | "readSnapshot" | "readPiece">,
  findings: readonly Finding[],
): Promise<{ readonly damages: readonly Damage[]; readonly unavailable: readonly Unavailable[] }> {
  // A lifecycle rule or a missing permission hits thousands of objects at once.
  const groups = [
    ...Map.groupBy(findings, ({ hint, code, object }) => (hint === undefined ? object : code)).values(),
  ].map((members) => ({ members, streams: new Set<string>(), snapshots: new Set<string>() }));
  const groupOf = new Map(groups.flatMap((group) => group.members.map(({ object }) => [object, group] as const)));
  const known = new Map<string, boolean>();
  /** A pack has the segments of many streams. A record that cannot be read may need any of them. */
  const needs = async (place: PiecePlace, pack: string, offsets: readonly number[]): Promise<boolean> => {
    const key = `${place.pack} ${place.offset} ${pack}`;
    if (known.has(key)) return known.get(key) === true;
    const pieces = new NeededPieces((piece) => catalogue.readPiece(piece), { onFailure: () => {} });
    const isNeeded = !(await pieces.addBackup(place)) || offsets.some((offset) => pieces.has({ pack, offset }));
    known.set(key, isNeeded);
    return isNeeded;
  };
  const names = groups.length === 0 ? [] : await catalogue.snapshots();
  const read = (name: SnapshotName) => catalogue.readSnapshot(name).catch(() => undefined);
  for await (const [name, snapshot] of scanSnapshots(names, read)) {
    groupOf.get(`sites/${snapshot?.siteRecord}`)?.snapshots.add(name.id);
    for (const { account, stream, record, packs } of snapshot?.streams ?? []) {
      for (const pack of [record.pack, ...packs]) {
        const group = groupOf.get(`packs/${pack}`);
        const offsets = group?.members[0]?.offsets;
        if (offsets && !(await needs(record, pack, offsets))) continue;
        group?.streams.add(`${account}/${stream}`);
        group?.snapshots.add(name.id);
      }
    }
  }
  const damages: Damage[] = [];
  const unavailable: Unavailable[] = [];
  for (const { members, streams, snapshots } of groups) {
    const { code, object, text, hint, offsets } = members[0] as Finding;
    const users = { streams: [...streams].sort(), snapshots: [...snapshots] };
    if (hint === undefined) damages.push({ code, object, text, ...users, ...(offsets && { offsets }) });
    else unavailable.push({ code, objects: members.map((one) => one.object), text, hint, ...users });
  }
  return { damages, unavailable };
}
