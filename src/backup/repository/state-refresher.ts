import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { withCarriedState } from "../../repository/snapshots/carried-state.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import type { Clock } from "../../system/clock.ts";
import { fetchExactStates, snapshotHasStates } from "./consumer-states.ts";
import { type ConsumerRequest, readConsumers } from "./read-consumers.ts";
import { isWorthRefreshing, refreshIntervalMs } from "./state-budget.ts";

type FollowedInfo = Pick<StreamInfo, "config" | "state">;

/** Lets the streams of one account take one snapshot at a time. */
interface AccountSlot {
  /** By the monotonic clock. Infinite during a snapshot. */
  freeAt: number;
  /** Aborted when the account's connection closes. */
  readonly signal: AbortSignal;
}

const slots = new WeakMap<Session, AccountSlot>();
const accountPauseMs = 1_000;
const maxBackoff = 64;

/**
 * Refreshes the exact consumer states of a followed stream. The snapshot runs in the background, so it never delays a
 * poll. Its states are carried into a poll that begins after it, so they are never newer than that poll's positions.
 */
export class StateRefresher {
  readonly #clock: Clock;
  #previousPoll: readonly StoredConsumer[] = [];
  #fetched: readonly StoredConsumer[] | undefined;
  #dueAt = Number.NEGATIVE_INFINITY;
  #backoff = 1;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Polls the consumers, and adds the states of a finished snapshot. Throws what the API throws. */
  async readConsumers(
    session: Session,
    info: FollowedInfo,
    request: ConsumerRequest,
  ): Promise<readonly StoredConsumer[]> {
    const fetched = this.#fetched;
    const fetchedByName = new Map(fetched?.map((consumer) => [consumer.name, consumer]));
    const polled = await readConsumers(session, request);
    const consumers = polled.consumers.map((consumer) => withCarriedState(consumer, fetchedByName.get(consumer.name)));
    // Race: if another snapshot has finished during this poll, keep it for the next one.
    if (this.#fetched === fetched) this.#fetched = undefined;
    if (this.#isDue(session, info, consumers)) void this.#refresh(session, info, consumers);
    this.#previousPoll = consumers;
    return consumers;
  }

  #isDue(session: Session, info: FollowedInfo, consumers: readonly StoredConsumer[]): boolean {
    const now = this.#clock.monotonic();
    if (now < this.#dueAt || now < (slots.get(session)?.freeAt ?? now)) return false;
    // Only stuck consumers benefit. An acknowledgement floor that advances would soon make the fetched state obsolete.
    const previousFloors = new Map(this.#previousPoll.map(({ name, ack_floor }) => [name, ack_floor.stream_seq]));
    const stuck = consumers.filter(
      ({ name, ack_floor, num_ack_pending }) =>
        num_ack_pending > 0 && previousFloors.get(name) === ack_floor.stream_seq,
    );
    if (stuck.length === 0) return false;
    const cluster = session.api.connection.info?.cluster;
    return isWorthRefreshing(info, stuck, session.api.hostVersion) && snapshotHasStates(session, info, cluster);
  }

  /** Never rejects. A snapshot that fails or has no new state, for example for lack of a permission, backs off. */
  async #refresh(session: Session, info: FollowedInfo, consumers: readonly StoredConsumer[]): Promise<void> {
    const slot = slotOf(session);
    slot.freeAt = Number.POSITIVE_INFINITY;
    this.#dueAt = Number.POSITIVE_INFINITY;
    const context = { session, signal: slot.signal };
    this.#fetched = await fetchExactStates(context, info, consumers).catch(() => undefined);
    const hasNewState = this.#fetched?.some(({ exactState }, index) => exactState !== consumers[index]?.exactState);
    this.#backoff = hasNewState ? 1 : Math.min(maxBackoff, 2 * this.#backoff);
    const now = this.#clock.monotonic();
    slot.freeAt = now + accountPauseMs;
    this.#dueAt = now + this.#backoff * refreshIntervalMs(info);
  }
}

function slotOf(session: Session): AccountSlot {
  const existing = slots.get(session);
  if (existing) return existing;
  const closing = new AbortController();
  void session.api.connection.closed().then(() => closing.abort());
  const slot = { freeAt: 0, signal: closing.signal };
  slots.set(session, slot);
  return slot;
}
