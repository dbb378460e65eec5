import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { isLargeLoss } from "../loss/loss-threshold.ts";
import { loopGapMs, PurgeWindow, purgeWindowMs } from "./purge-window.ts";
import { TokenBucket } from "./token-bucket.ts";

/** A stream's state after its events. `unknown`: the request for it failed. */
export type StateAfterEvents = StreamInfo | "gone" | "unknown";

/** The events that arrived from one server. */
interface Pending {
  readonly purges: PurgeWindow;
  deletion?: AuditEvent | undefined;
}

/** A check waits for the end of a burst of purges, but not for long. */
const settleMs = { quiet: 300, max: 1_200 };
/** The alarm for a loop of purges has been raised, so its rest can wait longer. */
const loopSettleMs = { quiet: loopGapMs, max: 8_000 };
/** A stream whose purges look small is checked at most this often. */
const recheckMs = 5_000;
/** Limits the records of a stream that is emptied again and again. Later purges are added up, not dropped. */
const recordRate = { burst: 6, intervalMs: 60_000 };
const maxServers = 16;

/** Decides which events of one stream are recorded, and when. It does no I/O. Times are by the monotonic clock. */
export class AuditedStream {
  readonly #pendingByServer = new Map<string, Pending>();
  readonly #records = new TokenBucket(recordRate);
  /** When the oldest event arrived that no check has covered. */
  #uncheckedSince: number | undefined;
  #lastEventAt = Number.NEGATIVE_INFINITY;
  #burstStartedAt = 0;
  #lastCheck: { readonly at: number; readonly remaining: number } | undefined;

  add(event: AuditEvent, server: string, now: number): void {
    if (!this.#pendingByServer.has(server) && this.#pendingByServer.size >= maxServers) return;
    const pending = this.#pendingByServer.get(server) ?? { purges: new PurgeWindow() };
    this.#pendingByServer.set(server, pending);
    if (this.#uncheckedSince === undefined) pending.purges.expire(now);
    if (event.kind === "purge") pending.purges.add(event, now);
    else pending.deletion ??= event;
    this.#uncheckedSince ??= now;
    if (now - this.#lastEventAt > loopGapMs) this.#burstStartedAt = now;
    this.#lastEventAt = now;
  }

  /** When the first event after the last pause arrived. */
  get burstStartedAt(): number {
    return this.#burstStartedAt;
  }

  get hasUncheckedEvents(): boolean {
    return this.#uncheckedSince !== undefined;
  }

  /** Whether the events may be a large loss, according to the last check. */
  get isUrgent(): boolean {
    const remaining = this.#lastCheck?.remaining ?? 0;
    return [...this.#pendingByServer.values()].some(
      ({ purges, deletion }) =>
        deletion !== undefined || purges.continuesLoss || isLargeLoss(purges.messages, purges.messages + remaining),
    );
  }

  get lastCheckAt(): number {
    return this.#lastCheck?.at ?? Number.NEGATIVE_INFINITY;
  }

  isDue(now: number): boolean {
    if (this.#uncheckedSince === undefined || !this.#records.hasToken(now)) return false;
    const isLoop = [...this.#pendingByServer.values()].some(({ purges }) => purges.continuesLoss);
    const { quiet, max } = isLoop ? loopSettleMs : settleMs;
    const isSettled = now - this.#lastEventAt >= quiet || now - this.#uncheckedSince >= max;
    return isSettled && (this.isUrgent || now - this.lastCheckAt >= recheckMs);
  }

  /** Whether its events are too old to add up with a new one, and its rate limit has recovered. */
  isIdle(now: number): boolean {
    return now - this.#lastEventAt > purgeWindowMs && this.#records.isFull(now);
  }

  /** Returns the events to record. `requestedAt`: when the state was requested. */
  check(state: StateAfterEvents, requestedAt: number): readonly AuditEvent[] {
    // Without a state the events are recorded, because the backup checks them again.
    const info = typeof state === "string" ? undefined : state;
    const remaining = info?.state.messages ?? 0;
    const events: AuditEvent[] = [];
    for (const [server, pending] of this.#pendingByServer) {
      const { purges, deletion } = pending;
      const isRecreated = deletion !== undefined && info !== undefined && isCreatedAfter(info, deletion);
      const isOtherStream = info !== undefined && !isRecreated && !isHostedBy(info, server);
      if (!isOtherStream) events.push(...purges.takeLoss(isRecreated ? 0 : remaining));
      if (deletion && (isRecreated || !info)) events.push(deletion);
      pending.deletion = undefined;
      purges.expire(requestedAt);
      if (isOtherStream) this.#pendingByServer.delete(server);
    }
    this.#lastCheck = { at: requestedAt, remaining };
    const hasPurges = [...this.#pendingByServer.values()].some(({ purges }) => purges.messages > 0);
    const hasNewerEvents = hasPurges && this.#lastEventAt > requestedAt;
    this.#uncheckedSince = hasNewerEvents ? this.#lastEventAt : undefined;
    if (events.length > 0) this.#records.take(requestedAt);
    return events.sort((a, b) => a.at.localeCompare(b.at));
  }
}

/** Clock skew in a cluster can hide a quick re-creation. The next regular backup still finds it. */
const isCreatedAfter = ({ created }: StreamInfo, { at }: AuditEvent): boolean => Date.parse(created) >= Date.parse(at);

/** A stream's leader answers its purges. This tells a leaf node's stream from the hub's if neither has a domain. */
function isHostedBy({ cluster }: StreamInfo, server: string): boolean {
  if (!cluster?.leader) return true;
  return cluster.leader === server || (cluster.replicas ?? []).some(({ name }) => name === server);
}
