import { RelightError } from "../../errors.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamList } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Clock } from "../../system/clock.ts";
import type { FollowedStream } from "./followed-stream.ts";

/** What is known of an account and its chains, and since when. Times are by the monotonic clock. */
export class AccountStanding {
  /** When the last list that has come was asked for. */
  listedAt = Number.NEGATIVE_INFINITY;
  /** Why a later one has failed. */
  listError: RelightError | undefined;
  /** The streams that did not answer in the last list, with the server's reason if it gave one. */
  silent: ReadonlyMap<string, string | undefined> = new Map();
  readonly #clock: Clock;
  readonly #sure = new WeakMap<FollowedStream, { readonly askedAt: number; readonly answeredAt: number }>();
  readonly #errors = new WeakMap<FollowedStream, RelightError | undefined>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  listed(askedAt: number, { missing, offline }: StreamList): void {
    [this.listedAt, this.listError] = [askedAt, undefined];
    this.silent = new Map(missing.map((name) => [name, offline[name]]));
  }

  /** The leader, asked at that time, had nothing that is not in the log or on its way there. */
  confirm(stream: FollowedStream, askedAt: number): void {
    if (askedAt > this.sureAt(stream)) this.#sure.set(stream, { askedAt, answeredAt: this.#clock.monotonic() });
  }

  sureAt(stream: FollowedStream): number {
    return this.#sure.get(stream)?.askedAt ?? Number.NEGATIVE_INFINITY;
  }

  /** When it was last confirmed. */
  answeredAt(stream: FollowedStream): number {
    return this.#sure.get(stream)?.answeredAt ?? Number.NEGATIVE_INFINITY;
  }

  /** A step that began at that time has ended. */
  stepped(stream: FollowedStream, began: number, error: RelightError | undefined): void {
    this.#errors.set(stream, error);
    if (!error && !stream.end && stream.feed.reachedAt >= began) this.confirm(stream, began);
  }

  /** Why nothing can be learnt of any stream; undefined: the servers answer. */
  faultOf({ api: { connection } }: Session): RelightError | undefined {
    if (connection.isClosed() || connection.info !== undefined) return this.listError;
    return new RelightError("CONNECTION_LOST", "lost the connection to the NATS servers");
  }

  /** Why a stream does not answer; undefined: it has answered. */
  silenceOf(name: string): RelightError | undefined {
    return this.silent.has(name) ? silentStream(name, this.silent.get(name) ?? "no stream leader") : undefined;
  }

  /** Why the last step of a chain has failed. */
  errorOf(stream: FollowedStream): RelightError | undefined {
    return this.#errors.get(stream);
  }
}
