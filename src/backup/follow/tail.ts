import { randomBytes } from "node:crypto";
import { isRelightError, type RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { CaptureEnd } from "../../jetstream/capture/capture-sink.ts";
import { chooseMethods, isImported } from "../../jetstream/capture/choose-method.ts";
import { consumersBlockLimits } from "../../jetstream/capture/own-consumers.ts";
import { readByConsumer } from "../../jetstream/capture/read-by-consumer.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";
import { type Context, clockOf } from "../../system/context.ts";
import type { MessageSink } from "../reader/read-messages.ts";
import { fewBytes, gatherMs, shareWire } from "./shared-wire.ts";

/** All tails pass single messages through one batcher. */
let shared: { readonly batcher: EntryBatcher; sink: MessageSink } | undefined;

/** Three heartbeats. */
const silenceMs = 15_000;
/** Its connection and its consumer may take this long. */
const openingMs = 3_000;

export const allowsTail = ({ api }: Session, info: Pick<StreamInfo, "config" | "state" | "created">): boolean =>
  chooseMethods(info, api.hostVersion, { imported: isImported(api.prefix), exact: true })[0] === "consumer";

/** The connection of a tail, from the slowest to the fastest: the API's, one for all busy tails, or its own. */
export const lanes = ["api", "shared", "own"] as const;
export type Lane = (typeof lanes)[number];

export interface TailOptions extends Pick<Context, "clock"> {
  readonly from: number;
  readonly sink: MessageSink;
  readonly lane: Lane;
}

/** A consumer on a stream's leader that delivers each message as it comes. */
export class Tail {
  readonly #stop = new AbortController();
  readonly lane: Lane;
  /** When it delivered last, or should have begun to; by the monotonic clock. */
  heardAt: number;
  /** Set once nothing more will arrive: how the reading ended, or its error. */
  end: { readonly outcome?: CaptureEnd["outcome"]; readonly error?: unknown } | undefined;

  constructor(session: Session, config: StreamConfig, options: TailOptions) {
    const { from, sink, lane } = options;
    const clock = clockOf(options);
    const { api, apiOptions } = session;
    const { signal } = this.#stop;
    this.lane = lane;
    this.heardAt = clock.monotonic() + openingMs;
    let bytes = 0;
    const take: EntryBatcher["take"] = (...message) => {
      shared ??= { batcher: new EntryBatcher(Kernels.create(), (batch) => shared?.sink.messages(batch)), sink };
      this.heardAt = clock.monotonic();
      shared.sink = sink;
      shared.batcher.take(...message);
      shared.batcher.flush();
    };
    const batch = (messages: EntryBatch): void => {
      const { offset, payloadLength } = messages.rows;
      const last = messages.count - 1;
      this.heardAt = clock.monotonic();
      bytes = (offset[last] as number) + (payloadLength[last] as number) - (offset[0] as number);
      sink.messages(messages);
    };
    const room = (): Promise<void> =>
      lane === "own" && bytes < fewBytes ? clock.sleep(gatherMs).then(sink.room) : sink.room();
    const dedicate = (): Promise<Wire> => (lane === "own" ? session.dedicate() : shareWire(session, clock));
    readByConsumer({
      api,
      stream: config.name,
      config,
      from,
      through: Number.MAX_SAFE_INTEGER,
      isEndless: true,
      // The server's refusal names the consumer, and that is all that the person who gets it sees of us.
      consumer: consumersBlockLimits(api)
        ? { name: `relight-follower-try-again-${randomBytes(4).toString("hex")}` }
        : undefined,
      anyCopy: false,
      fitsThrough: Number.POSITIVE_INFINITY,
      averageBytes: 0,
      silenceMs,
      signal,
      clock,
      inboxPrefix: apiOptions.inboxPrefix,
      dedicate: lane === "api" ? undefined : dedicate,
      sink: { take, batch, room },
    }).then(
      ({ outcome }) => {
        this.end = { outcome };
      },
      (error: unknown) => {
        this.end = { error };
      },
    );
  }

  /** Set if the sink has found that the server has another history. */
  get divergence(): RelightError | undefined {
    const error = this.end?.error;
    return isRelightError(error, "HISTORY_DIVERGED") ? error : undefined;
  }

  /** No message is passed on after this. The server removes the consumer. */
  close(): void {
    this.#stop.abort();
  }
}
