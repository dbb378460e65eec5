import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { checkAges } from "../../restore/plan/plan-checks.ts";
import { expiredBefore } from "../../restore/plan/prepare-restore.ts";
import { systemClock } from "../../system/clock.ts";
import { countText } from "../../text/text.ts";

/** The oldest messages of a stream in steady use expire between any backup and its drill. */
const usualShare = 0.1;

/**
 * Finds what `max_age` would do to a restore now. The drill's own copy has no `max_age`, because it is compared only
 * later.
 */
export class MessageAges {
  readonly #config: StreamConfig;
  /** A restore also counts messages that expire while it runs. */
  readonly #soon: bigint;
  readonly #now: bigint;
  readonly #count = { all: 0, soon: 0, now: 0 };

  constructor(config: StreamConfig) {
    this.#config = config;
    this.#soon = expiredBefore({ backup: { config }, options: { ifExists: "fail" } }) ?? 0n;
    this.#now = BigInt(systemClock.now()) * 1_000_000n - BigInt(config.max_age ?? 0);
  }

  messages({ rows, count }: EntryBatch): void {
    this.#count.all += count;
    for (let row = 0; row < count && (rows.timestamp[row] as bigint) < this.#soon; row++) {
      this.#count.soon++;
      if ((rows.timestamp[row] as bigint) < this.#now) this.#count.now++;
    }
  }

  /** What a restore would refuse or lose. Only `differences` make a drill fail. */
  findings(): { readonly differences: readonly string[]; readonly notes: readonly string[] } {
    const { all, soon, now } = this.#count;
    const hint = "--lift-max-age keeps them, in a restore and in a drill";
    const [refusal] = checkAges(soon, all, this.#config, "at once").refusals;
    if (refusal) {
      return { differences: [`a restore refuses it, because ${refusal.text}; ${hint}`], notes: [] };
    }
    const text = `a restore loses ${now} of its ${countText(all, "message")}, which are older than max_age; ${hint}`;
    const told = now === 0 ? [] : [text];
    return now < usualShare * all ? { differences: [], notes: told } : { differences: told, notes: [] };
  }
}
