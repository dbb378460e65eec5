import assert from "node:assert/strict";
import { planCluster } from "../../src/cluster/plan/plan-cluster.ts";
import type { PlanRequest } from "../../src/cluster/plan/plan-request.ts";
import { viewOf } from "../../src/cluster/plan/view.ts";
import type { ServerSightings, Sightings } from "../../src/cluster/watch/sightings.ts";
import { mayActUnasked, type ReservationCode, type Unasked } from "../../src/cluster/watch/unasked.ts";
import {
  before,
  now,
  remembered,
  type Situation,
  shortOfN3,
  sketchRequest,
  unanswered,
  withSpare,
} from "./sketch-situation.ts";

/** A cluster that has lost n3, and the reasons against replacing it automatically. */
export interface UnaskedRow {
  readonly story: string;
  readonly situation?: Partial<Situation>;
  /** What the watch saw of n3. Default: it died long enough ago. */
  readonly sightings?: Partial<ServerSightings>;
  readonly signs?: Readonly<Record<string, string>>;
  readonly begun?: readonly string[];
  /** The reasons against an automatic replacement. Empty: it is allowed. */
  readonly against: readonly ReservationCode[];
}

/** How long n3 has been silent. */
export const silentMs = 700_000;
const died = before(silentMs);
/** A cluster with a spare. Everything shows that n3 is gone. */
const gone = { servers: withSpare, offline: ["n3"], silentMs };
/** The stream's content was last seen when n3 last answered. */
export const seenLast = { countersAt: died };

/** A stream with three replicas, and an R1 on n3 that only the ledger remembers. */
export const withLostR1 = (changes: Parameters<typeof remembered>[2] = seenLast): Partial<Situation> => ({
  streams: [shortOfN3(), unanswered("ONE")],
  memory: [remembered("ORDERS", ["n1", "n2", "n3"], seenLast), remembered("ONE", ["n3"], changes)],
});

/** What a watch saw of these servers. Default: each died long enough ago. */
export function sightingsOf(n3: Partial<ServerSightings>, names: readonly string[] = ["n3"]): Sightings {
  const one = { answeredAt: died, silentSince: died, ...n3 };
  return { probedAt: now, servers: new Map(names.map((name) => [name, one])) };
}

/** Returns the watch's decision. */
export function judgeUnasked(
  request: PlanRequest,
  sightings: Sightings,
  row: Pick<UnaskedRow, "signs" | "begun"> = {},
): Unasked {
  const signsOfLife = new Map(Object.entries(row.signs ?? {}));
  const begun = new Set(row.begun);
  return mayActUnasked({ plan: planCluster(request), view: viewOf(request), sightings, signsOfLife, begun });
}

export function checkUnasked(row: UnaskedRow): void {
  const request = sketchRequest({ ...gone, streams: [shortOfN3()], ...row.situation });
  const { may, reasons } = judgeUnasked(request, sightingsOf(row.sightings ?? {}), row);
  assert.deepEqual(
    [...new Set(reasons.map(({ code }) => code))].sort(),
    [...row.against].sort(),
    JSON.stringify(reasons),
  );
  assert.equal(may, row.against.length === 0);
}
