import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { SeenState } from "../../repository/log/change.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import type { Clock } from "../../system/clock.ts";
import { StateRefresher } from "../repository/state-refresher.ts";

/** How often consumers are asked that have work, and others. */
const activeMs = 2_000;
const quietMs = 30_000;
/** Each stream with consumers adds this to the time between two looks at quiet ones. */
const quietMsPerStream = 500;

const essence = ({
  created,
  config,
  delivered,
  ack_floor,
  num_ack_pending,
  exactState,
  carriedState,
}: StoredConsumer): string =>
  JSON.stringify([
    created,
    config,
    num_ack_pending,
    exactState ?? carriedState,
    ...[delivered, ack_floor].flatMap(({ consumer_seq, stream_seq }) => [consumer_seq, stream_seq]),
  ]);

/** The consumers of a followed stream. No server announces acknowledgements, so they are polled. */
export class ConsumerPositions {
  #written: readonly StoredConsumer[];
  readonly #clock: Clock;
  readonly #refresher: StateRefresher;
  #askedAt: number;
  #isActive = true;
  #isAsking = false;
  /** What the server said last, if the log lacks that. */
  news: readonly StoredConsumer[] | undefined;

  constructor(consumers: readonly StoredConsumer[], clock: Clock) {
    this.#written = consumers;
    this.#clock = clock;
    this.#refresher = new StateRefresher(clock);
    this.#askedAt = clock.monotonic();
  }

  /** The stream has changed, so its consumers may have too. */
  wake(): void {
    this.#isActive = true;
  }

  exist({ state }: Pick<StreamInfo, "state">): boolean {
    return state.consumer_count + (this.news ?? this.#written).length > 0;
  }

  /** When they should be asked next, by the monotonic clock. `streams`: how many of the account have consumers. */
  dueAt(streams: number): number {
    if (this.#isAsking) return Number.POSITIVE_INFINITY;
    return this.#askedAt + (this.#isActive ? activeMs : Math.max(quietMs, streams * quietMsPerStream));
  }

  /** Never rejects: the next poll tries again. */
  async ask(session: Session, info: Pick<StreamInfo, "config" | "state">): Promise<void> {
    [this.#isAsking, this.#isActive, this.#askedAt] = [true, false, this.#clock.monotonic()];
    try {
      const consumers = await this.#refresher.readConsumers(session, info, {
        stream: info.config.name,
        consumerCount: info.state.consumer_count,
        readStored: async () => this.news ?? this.#written,
      });
      this.#isActive ||= consumers.some((one) => one.num_pending + one.num_ack_pending > 0);
      if (this.news || Object.keys(this.#difference(consumers)).length > 0) this.news = consumers;
    } catch {
      this.#isActive = true;
    } finally {
      this.#isAsking = false;
    }
  }

  /** What a change has to say of these `news`. */
  write(consumers: readonly StoredConsumer[] | undefined): Pick<SeenState, "consumers" | "consumersGone"> {
    if (consumers === undefined) return {};
    const difference = this.#difference(consumers);
    this.#written = consumers;
    if (this.news === consumers) this.news = undefined;
    return difference;
  }

  #difference(now: readonly StoredConsumer[]): Pick<SeenState, "consumers" | "consumersGone"> {
    const before = new Map(this.#written.map((one) => [one.name, essence(one)]));
    const consumers = now.filter((one) => before.get(one.name) !== essence(one));
    for (const { name } of now) before.delete(name);
    return {
      ...(consumers.length > 0 && { consumers }),
      ...(before.size > 0 && { consumersGone: [...before.keys()] }),
    };
  }
}
