import { isRelightError, type RelightError } from "../../errors.ts";
import { type Alarm, causedBy, failureOf, type RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { nextAlarms } from "../../maintenance/overview/alarm-life.ts";
import { type Shard, shardText } from "../../repository/snapshots/shard.ts";
import type { Clock } from "../../system/clock.ts";
import type { Report } from "../job-context.ts";
import { AlarmService } from "./alarm-service.ts";
import type { Channel } from "./channels.ts";

/**
 * The alarm of an agent that cannot even ask for the lease when it starts. All other alarms come from the agent that
 * has the lease, and in a repository that nobody can write to there is none.
 */
export class StartAlarm {
  readonly #clock: Clock;
  readonly #service: AlarmService;
  /** When the alarm is due, by `clock.monotonic()`; Infinity: the store has answered. */
  #dueAt: number;
  /** Shards cannot agree on one alarm without the repository, so each names itself. */
  readonly #shard: Shard | undefined;
  #lasting: readonly RaisedAlarm[] = [];

  constructor(clock: Clock, channels: readonly Channel[], report: Report, afterMs: number, shard?: Shard) {
    this.#clock = clock;
    this.#shard = shard;
    this.#service = new AlarmService(channels, report, () => clock.monotonic());
    this.#dueAt = this.#clock.monotonic() + afterMs;
  }

  /** Call it after each request for the lease, with its error if it failed. */
  see(error: RelightError | undefined): void {
    if (error === undefined) this.#dueAt = Number.POSITIVE_INFINITY;
    // No waiting fixes a repository that somebody has replaced.
    const isDue =
      this.#clock.monotonic() >= this.#dueAt || isRelightError(error, "NOT_ENCRYPTED", "REPOSITORY_CHANGED");
    const changes = nextAlarms(this.#lasting, {
      at: new Date(this.#clock.now()).toISOString(),
      found: error && isDue ? [alarmOf(error, this.#shard)] : [],
      isOver: () => error === undefined,
    });
    this.#lasting = changes.lasting;
    this.#service.announce(changes);
  }
}

const alarmOf = (error: RelightError, shard: Shard | undefined): Alarm => ({
  id: shard ? `no-start ${shardText(shard)}` : "no-start",
  kind: "no-backup",
  account: null,
  stream: null,
  until: null,
  ...causedBy(
    `${shard ? `shard ${shardText(shard)}` : "the agent"} cannot start backups because the repository is unavailable`,
    failureOf(error),
  ),
});
