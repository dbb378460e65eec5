import { currentDate } from "../../system/context.ts";
import { countText, timeText } from "../../text/text.ts";
import type { Catalogue, SnapshotName, SnapshotOrder } from "../snapshots/catalogue.ts";
import { placeBetween } from "../snapshots/misdated-snapshots.ts";
import { isInFuture } from "../snapshots/times.ts";

/** Reads a server's clock. Returns undefined if no server tells it. */
export type ServerClock = () => Promise<Date | undefined>;

export interface RunTime {
  /** When the run begins. It is after every snapshot that the run can see. */
  readonly started: Date;
  /** The same moment by the store's clock, which dates objects. */
  readonly storeTime: Date;
  /** What is wrong with the clocks, for people. */
  readonly warning?: string | undefined;
}

/**
 * Chooses the time of a run, so that it comes after all earlier ones. If the store's clock is before the last snapshot,
 * either the clock is behind or that snapshot's time is wrong. The clocks of this host and of the server decide that.
 * The order of snapshots is right whichever way they decide. Throws the store's errors.
 */
export async function chooseRunTime(catalogue: Catalogue, serverClock?: ServerClock): Promise<RunTime> {
  const { timeline } = catalogue;
  const newest = await catalogue.snapshots({ newest: true });
  const storeTime = await catalogue.store.now();
  await timeline?.correct([]);
  const last = newest.at(-1)?.time ?? new Date(0);
  const next = new Date(Math.max(storeTime.getTime(), last.getTime() + 1));
  const store = `the storage clock (${timeText(storeTime.toISOString())})`;
  if (timeline === undefined || !isInFuture(last, storeTime)) {
    const host = currentDate();
    const differ = isInFuture(storeTime, host) || isInFuture(host, storeTime);
    const warning = differ ? `${store} differs from the local clock (${timeText(host.toISOString())})` : undefined;
    return { started: next, storeTime, warning };
  }
  const behind = `${store} is earlier than the last backup`;
  const other = currentDate() > last ? currentDate() : await serverClock?.();
  if (other && other > last)
    return { started: other, storeTime, warning: `${behind}, so this snapshot uses the local or NATS server clock` };
  const names = await catalogue.snapshots();
  const future = names.filter(({ time }) => time >= storeTime);
  if (await wasTimeRight(timeline, future, storeTime)) {
    return {
      started: next,
      storeTime,
      warning: `${behind}, so this snapshot is timestamped just after the last backup`,
    };
  }
  const after = names.at(-future.length - 1)?.time.getTime() ?? 0;
  const moves = await placeBetween(timeline, future, { after, before: storeTime.getTime() });
  await timeline.correct(moves);
  const moved = moves.at(-1)?.time ?? storeTime;
  return {
    started: new Date(Math.max(storeTime.getTime(), moved.getTime() + 1)),
    storeTime,
    warning: `found ${countText(future.length, "snapshot")} with a future timestamp due to clock skew. The time of snapshot ${future.at(-1)?.id} was corrected to ${timeText(moved.toISOString())}`,
  };
}

/**
 * Whether snapshots that are later than all clocks had the right time. Their messages then have such times too. That
 * also happens if the server shared the wrong clock, but then they lie close together and far ahead.
 */
async function wasTimeRight(timeline: SnapshotOrder, future: readonly SnapshotName[], now: Date): Promise<boolean> {
  const first = future[0] as SnapshotName;
  const last = future.at(-1) as SnapshotName;
  if (!isInFuture(new Date(await timeline.serverTime(last)), now)) return false;
  const hasJumped = Number(first.time) - Number(now) > Number(last.time) - Number(first.time);
  return !hasJumped || isInFuture(timeline.created, now);
}
