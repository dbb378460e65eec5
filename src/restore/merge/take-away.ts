import { asRelightError, RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { withoutAside } from "../../jetstream/aside.ts";
import type { Session } from "../../jetstream/session.ts";
import { unlessCancelled } from "../plan/live-copies.ts";
import type { SavedPlace } from "../replace/safety-backup.ts";
import { blockPublishers, openStream, requireSaved, stillChanging } from "./block-publishers.ts";
import { findLed } from "./live-history.ts";
import type { MergeSafety, UnfinishedMerge } from "./merge-safety.ts";
import type { PlannedMerge } from "./plan-merge.ts";

/** A stream that is saved and deleted. */
export interface TakenAway {
  readonly place: SavedPlace;
  /** When it was blocked; ms since 1970. */
  readonly since: number;
  /** What its note says now. */
  readonly unfinished: UnfinishedMerge;
}

type Leaving = Pick<PlannedMerge, "config" | "backups" | "unfinished"> & {
  readonly live: { readonly info: StreamInfo } | undefined;
};

/**
 * Blocks, saves and deletes a copy ahead of its origin's swap, which leaves it as a killed merge would. Throws
 * SOURCE_CHANGED, and what the safety and the API throw; it is opened again then.
 */
export async function takeAway(session: Session, planned: Leaving, safety: MergeSafety): Promise<TakenAway> {
  const { config, backups, live, unfinished: earlier } = planned;
  const { name } = config;
  const since = Date.now();
  const found = await findLed(session, name);
  if (!found || found.created !== live?.info.created) throw stillChanging(name);
  try {
    const blocked = await blockPublishers(session, found);
    const { history, place } = await safety.save(blocked, planned);
    await requireSaved(session, blocked, history);
    await session.api.deleteStream(name);
    const saved = [...(earlier?.saved ?? []), history.source];
    return {
      place,
      since,
      unfinished: { since: earlier?.since ?? new Date(since).toISOString(), config, backups, saved },
    };
  } catch (error) {
    await openStream(session, withoutAside(found.config)).catch(unlessCancelled);
    const { code, message, hint } = asRelightError(error);
    throw new RelightError(code, `the copy "${name}" could not be set aside: ${message}`, { cause: error, hint });
  }
}
