import { LeaseObjects } from "../../repository/leases/lease-objects.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Store } from "../../repository/store/store.ts";

/** No NATS server answers the agent. */
export interface Outage {
  /** RFC 3339, by the store's clock. */
  readonly since: string;
  /** Why a new connection has failed. */
  readonly cause: string;
}

/** The agent writes one when an outage begins, and an empty one when it ends. */
export interface OutageReport {
  readonly outage?: Outage | undefined;
}

interface OutageFacts {
  readonly newest: { readonly outage?: { readonly at: string; readonly content: OutageReport } };
  readonly streams: readonly Pick<StreamEntry, "takenAt">[];
}

/** The outage in the last report, unless a later backup has disproved it. Pure. */
export function recordedOutage({ newest, streams }: OutageFacts, now: Date): Outage | undefined {
  const report = newest.outage;
  if (report?.content.outage === undefined) return undefined;
  const isDisproved = streams.some(({ takenAt }) => takenAt > report.at && Date.parse(takenAt) <= now.getTime());
  return isDisproved ? undefined : report.content.outage;
}

/** The same, but only while an agent runs, because nothing else would record its end. Throws the store's errors. */
export async function readOutage(store: Store, facts: OutageFacts, now: Date): Promise<Outage | undefined> {
  const outage = recordedOutage(facts, now);
  const lease = outage && (await new LeaseObjects(store).lastHeld(now));
  return lease?.isRunning === false ? undefined : outage;
}
