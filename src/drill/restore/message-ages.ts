import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { systemClock } from "../../system/clock.ts";
import { countText } from "../../text/text.ts";

/**
 * Counts what `max_age` would take from a restore now. That is no damage: the stream has dropped those messages too. The
 * drill's own copy has no `max_age`, so it proves them all.
 */
export class MessageAges {
  /** In ns since 1970. */
  readonly #expiredBefore: bigint;
  #all = 0;
  #expired = 0;

  constructor({ max_age }: StreamConfig) {
    this.#expiredBefore = max_age ? BigInt(systemClock.now()) * 1_000_000n - BigInt(max_age) : 0n;
  }

  messages({ rows, count }: EntryBatch): void {
    this.#all += count;
    for (let row = 0; row < count && (rows.timestamp[row] as bigint) < this.#expiredBefore; row++) this.#expired++;
  }

  /** `rest` has counted the other messages of the stream. */
  notes(rest?: MessageAges): readonly string[] {
    const expired = this.#expired + (rest ? rest.#expired : 0);
    if (expired === 0) return [];
    const share = `${expired} of ${countText(this.#all + (rest ? rest.#all : 0), "message")}`;
    return [`a restore would drop ${share} (older than max_age). Pass ${Flag.liftMaxAge} to keep expired messages`];
  }
}
