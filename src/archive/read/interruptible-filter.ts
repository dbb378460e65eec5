import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import {
  MessageFilter,
  type MessageSelection,
  mayBacktrack,
  payloadSources,
  withoutPayloadFilters,
} from "../../formats/edit/message-filter.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import { type CopiedBatch, copyOfBatch, MessageBatches, messageAt } from "../../formats/message-batches.ts";
import { WorkerPool } from "../../system/workers/worker-pool.ts";
import { thrownBy } from "../../system/workers/worker-task.ts";
import type { MatchAnswer, MatchOrder } from "./match-worker.ts";
import type { MessageSource } from "./message-source.ts";

type Take = (batch: EntryBatch) => void;

const pool = new WorkerPool<MatchOrder, MatchAnswer>(import.meta.url, "./match-worker");

/**
 * A {@link MessageFilter} that never blocks the event loop for long. A backtracking pattern can spend hours on one
 * payload, during which no signal handler would run. Such patterns run in a worker, which `signal` terminates.
 */
export class InterruptibleFilter {
  readonly #select: MessageSelection;
  readonly #signal: AbortSignal | undefined;
  readonly #needsWorker: boolean;
  readonly #inlineFilter: MessageFilter;
  readonly #pending: CopiedBatch[] = [];
  #matches: MessageBatches | undefined;
  #take: Take | undefined;

  constructor(select: MessageSelection, signal: AbortSignal | undefined) {
    this.#select = select;
    this.#signal = signal;
    this.#needsWorker = mayBacktrack(select);
    this.#inlineFilter = new MessageFilter(this.#needsWorker ? withoutPayloadFilters(select) : select);
  }

  /** Passes the selected messages to `take`, either now or at the next `flush`. */
  add(batch: EntryBatch, take: Take): void {
    const kept = { ...batch, count: this.#inlineFilter.keep(batch) };
    if (kept.count === 0) return;
    if (this.#needsWorker) this.#pending.push(copyOfBatch(kept));
    else take(kept);
  }

  /** Throws CANCELLED. */
  async flush(take: Take): Promise<void> {
    const batches = this.#pending.splice(0);
    if (batches.length === 0) return;
    const answer = await pool.run({ sources: payloadSources(this.#select), batches }, this.#signal);
    if (answer.kind === "error") throw thrownBy(answer);
    this.#take = take;
    this.#matches ??= new MessageBatches(Kernels.create(), (batch) => this.#take?.(batch));
    for (const [index, batch] of batches.entries()) {
      for (const row of answer.keptRows[index] ?? []) this.#matches.add(messageAt(batch, row));
    }
    this.#matches.flush();
  }
}

/** Makes a source safe to read with the payload filters of `select`. */
export function withInterruptibleFilter(source: MessageSource, select: MessageSelection | undefined): MessageSource {
  if (!mayBacktrack(select)) return source;
  const read: MessageSource["read"] = async function* (take, { select = {}, ...options }) {
    const { payloads, excludePayloads } = select;
    const filter = new InterruptibleFilter({ payloads, excludePayloads }, options.signal);
    const add = (batch: EntryBatch): void => filter.add(batch, take);
    for await (const _ of source.read(add, { ...options, select: withoutPayloadFilters(select) })) {
      await filter.flush(take);
      yield;
    }
  };
  return { ...source, read };
}
