import { type Context, clockOf } from "../../system/context.ts";

/** Pings queue behind data, so a slow link needs time. A dead connection is noticed after two minutes. */
const defaultEveryMs = 30_000;
const maxUnanswered = 4;

export interface HeartbeatOptions extends Pick<Context, "clock"> {
  /** Sends a ping; `answered` is called with the answer. */
  readonly ask: (answered: () => void) => void;
  /** Called when four pings in a row had no answer. */
  readonly onSilence: () => void;
  /** Default 30,000. */
  readonly everyMs?: number | undefined;
}

/** Detects a frozen server: its connections stay open, but it does not answer. */
export class Heartbeat {
  readonly #options: HeartbeatOptions;
  #stop: (() => void) | undefined;
  #unanswered = 0;

  constructor(options: HeartbeatOptions) {
    this.#options = options;
  }

  start(): void {
    const { everyMs = defaultEveryMs } = this.#options;
    this.#stop = clockOf(this.#options).every(everyMs, () => this.#beat());
  }

  stop(): void {
    this.#stop?.();
  }

  #beat(): void {
    if (this.#unanswered >= maxUnanswered) {
      this.#options.onSilence();
      return;
    }
    this.#unanswered++;
    this.#options.ask(() => {
      this.#unanswered = 0;
    });
  }
}
