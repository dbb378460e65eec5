import assert from "node:assert/strict";
import { planCluster } from "../../src/cluster/plan/plan-cluster.ts";
import type { PlanRequest } from "../../src/cluster/plan/plan-request.ts";
import { viewOf } from "../../src/cluster/plan/view.ts";
import type { Contacts, ServerContact } from "../../src/cluster/watch/server-contacts.ts";
import { mayActUnattended, type ReservationCode, type Unattended } from "../../src/cluster/watch/unattended.ts";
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
export interface UnattendedRow {
  readonly story: string;
  readonly situation?: Partial<Situation>;
  /** What the watch saw of n3. Default: it died long enough ago. */
  readonly contacts?: Partial<ServerContact>;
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
export function contactsOf(n3: Partial<ServerContact>, names: readonly string[] = ["n3"]): Contacts {
  const one = { answeredAt: died, silentSince: died, ...n3 };
  return { probedAt: now, servers: new Map(names.map((name) => [name, one])) };
}

/** Returns the watch's decision. */
export function judgeUnattended(
  request: PlanRequest,
  contacts: Contacts,
  row: Pick<UnattendedRow, "signs" | "begun"> = {},
): Unattended {
  const signsOfLife = new Map(Object.entries(row.signs ?? {}));
  const begun = new Set(row.begun);
  return mayActUnattended({ plan: planCluster(request), view: viewOf(request), contacts, signsOfLife, begun });
}

export function checkUnattended(row: UnattendedRow): void {
  const request = sketchRequest({ ...gone, streams: [shortOfN3()], ...row.situation });
  const { may, reasons } = judgeUnattended(request, contactsOf(row.contacts ?? {}), row);
  assert.deepEqual(
    [...new Set(reasons.map(({ code }) => code))].sort(),
    [...row.against].sort(),
    JSON.stringify(reasons),
  );
  assert.equal(may, row.against.length === 0);
}
