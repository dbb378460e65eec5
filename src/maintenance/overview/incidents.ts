import { createHash } from "node:crypto";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Unexpected } from "../../repository/snapshots/snapshot.ts";
import type { AlarmCode } from "./alarm.ts";

export interface FoundLoss extends Pick<Unexpected, "account" | "stream"> {
  readonly code: AlarmCode;
  /** When a backup found it; RFC 3339. */
  readonly at: string;
}

/** Losses that have one cause, as far as their kind and their time tell. */
export interface Incident {
  /** It holds the kind, the times and the account. So it still means the rest after some of its losses have ended. */
  readonly id: string;
  /** `tail`: a restore has left their history out. */
  readonly kind: "gone" | "purged" | "tail";
  readonly streams: number;
}

/** What a lost disk does to a stream. A purge is none of these. */
const ofWholeStreams: readonly string[] = ["vanished", "created-anew", "went-back"] satisfies Unexpected["code"][];

function kindOf({ code }: FoundLoss): Incident["kind"] {
  if (code === "tail") return code;
  return ofWholeStreams.includes(code) ? "gone" : "purged";
}

/** A few purges may well have nothing to do with each other. */
const fewestStreams = { gone: 2, purged: 4, tail: 2 };

/** Shards and accounts are backed up at different moments, so they find one accident at different times. */
const togetherMs = 15 * 60_000;

const markOf = ({ account }: FoundLoss): string => createHash("sha256").update(account).digest("hex").slice(0, 6);

/** The incident of each loss that has one. `isWholeSite`: one restore can take several accounts. Pure. */
export function incidentsOf<Loss extends FoundLoss>(
  losses: readonly Loss[],
  isWholeSite: boolean,
): ReadonlyMap<Loss, Incident> {
  const sorted = losses.toSorted((a, b) => a.at.localeCompare(b.at));
  const alike = Map.groupBy(sorted, (one) => `${kindOf(one)} ${isWholeSite ? "" : one.account}`);
  return new Map(
    [...alike.values()].flatMap(byMoment).flatMap((group) => {
      const first = group[0] as Loss;
      const last = group.at(-1) as Loss;
      const kind = kindOf(first);
      const streams = new Set(group.map(keyOf)).size;
      const from = Date.parse(first.at);
      const times = [from, Date.parse(last.at) - from].map((ms) => ms.toString(36));
      const id = [kind, ...times, isWholeSite ? "all" : markOf(first)].join("-");
      return streams < fewestStreams[kind] ? [] : group.map((loss) => [loss, { id, kind, streams }] as const);
    }),
  );
}

/** Pure. */
export function belongsTo(incident: string, loss: FoundLoss): boolean {
  const [kind, from = "", span = "", accounts] = incident.split("-");
  const laterMs = Date.parse(loss.at) - Number.parseInt(from, 36);
  const isThen = laterMs >= 0 && laterMs <= Number.parseInt(span, 36);
  return isThen && kind === kindOf(loss) && (accounts === "all" || accounts === markOf(loss));
}

function byMoment<Loss extends FoundLoss>(sorted: readonly Loss[]): readonly (readonly Loss[])[] {
  const groups: Loss[][] = [];
  let end = Number.NEGATIVE_INFINITY;
  for (const loss of sorted) {
    if (Date.parse(loss.at) > end) {
      groups.push([]);
      end = Date.parse(loss.at) + togetherMs;
    }
    groups.at(-1)?.push(loss);
  }
  return groups;
}
