import { createHash, type Hash } from "node:crypto";
import { archivedMessages } from "../../archive/read/archived-message.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Outline } from "./outline.ts";

const runLength = 1_000;

/**
 * Like `Outliner`, for a stream that is restored message by message. It leaves out what the plan says may change: the
 * headers that begin with "Nats-", and the times if the messages are published again.
 */
export class ContentOutliner {
  readonly #withTimes: boolean;
  readonly #sequences = new SequenceRanges();
  readonly #runs: { readonly first: number; last: number; readonly hash: Hash }[] = [];

  constructor({ withTimes }: { readonly withTimes: boolean }) {
    this.#withTimes = withTimes;
  }

  messages(batch: EntryBatch): void {
    for (const { sequence, time, subject, headers, payload } of archivedMessages(batch)) {
      let run = this.#runs.at(-1);
      if (run === undefined || sequence >= run.first + runLength) {
        run = { first: sequence, last: sequence, hash: createHash("sha256") };
        this.#runs.push(run);
      }
      const own = headers.filter(({ name }) => !name.startsWith("Nats-"));
      run.hash.update(JSON.stringify([sequence, this.#withTimes && `${time}`, subject, own, payload.length]));
      run.hash.update(payload);
      run.last = sequence;
      this.#sequences.append(sequence);
    }
  }

  room(): Promise<void> {
    return Promise.resolve();
  }

  finish(): Outline {
    const runs = this.#runs.map(({ first, last, hash }) => ({ first, last, name: hash.digest("hex") }));
    return { sequences: this.#sequences, runs };
  }
}
