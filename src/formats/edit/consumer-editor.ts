import type { ArchivedConsumer } from "../archive/archive-report.ts";
import { isStreamName } from "../directory/backup-json.ts";
import { effectiveFloor } from "../filestore/consumer-state.ts";
import type { ArchiveEdit } from "./archive-edit.ts";
import {
  type ConsumerEdit,
  editConsumerState,
  positionedConsumer,
  renameConsumerFilters,
  renumberedStart,
  withAddedConsumers,
  withStartPosition,
} from "./edit-consumers.ts";

export interface EditedConsumers {
  readonly kept: readonly ArchivedConsumer[];
  readonly dropped: readonly { readonly name: string; readonly reason: string }[];
  /** Pending acknowledgements whose messages are gone. */
  readonly droppedPending: number;
  /** Consumers that were beyond the end of the result, with the last sequence that was delivered to them. */
  readonly setBack: readonly { readonly name: string; readonly from: number }[];
}

/** Edits an archive's consumers. */
export class ConsumerEditor {
  readonly #edit: ArchiveEdit;

  constructor(edit: ArchiveEdit) {
    this.#edit = edit;
  }

  /**
   * Returns the edited consumers. `content` is known only at the end; without it, they have their greatest length, with
   * all positions unchanged.
   */
  result(archived: readonly ArchivedConsumer[], content: ConsumerEdit | undefined): EditedConsumers {
    const consumers = withAddedConsumers(archived, this.#edit.addConsumers ?? []);
    if (this.#edit.consumers === false) {
      return {
        kept: [],
        dropped: consumers.map(({ name }) => ({ name, reason: "consumers were excluded" })),
        droppedPending: 0,
        setBack: [],
      };
    }
    const kept: ArchivedConsumer[] = [];
    const dropped: { name: string; reason: string }[] = [];
    let droppedPending = 0;
    const setBack: { name: string; from: number }[] = [];
    for (const consumer of consumers) {
      const { name } = consumer;
      // Consumer names follow the same rules as stream names.
      const unwanted = isStreamName(name)
        ? this.#edit.leaveOutConsumers?.find((left) => left.name === name)
        : { name, reason: "invalid name" };
      if (unwanted) {
        dropped.push(unwanted);
        continue;
      }
      const renamed = this.#renamed(positionedConsumer(consumer));
      if (!renamed) {
        dropped.push({ name: consumer.name, reason: "the subject mapping covers only part of the consumer's filter" });
        continue;
      }
      const { state } = renamed;
      const config = content ? renumberedStart(renamed.config, content) : renamed.config;
      if (!state || !content) {
        kept.push({ ...renamed, config });
        continue;
      }
      const edited = editConsumerState(state, content);
      droppedPending += state.pending.length - edited.pending.length;
      const from = state.delivered.stream;
      if (!content.renumbered && edited.delivered.stream < from) setBack.push({ name, from });
      kept.push({ ...renamed, config, state: edited });
    }
    return { kept, dropped, droppedPending, setBack };
  }

  #renamed(given: ArchivedConsumer): ArchivedConsumer | undefined {
    const consumer = this.#changed(given);
    const { subjects, obfuscate } = this.#edit;
    const mapped = subjects ? renameConsumerFilters(consumer, (subject) => subjects.renameFilter(subject)) : consumer;
    return mapped && obfuscate ? obfuscate.consumer(mapped) : mapped;
  }

  #changed(consumer: ArchivedConsumer): ArchivedConsumer {
    const change = this.#edit.changeConsumers?.find(({ name }) => name === consumer.name);
    if (change === undefined) return consumer;
    const config = Object.entries({
      ...consumer.config,
      ...change.fields,
      ...(change.isSentOnDisk && { mem_storage: null }),
      ...(change.startsAtFloor &&
        consumer.state && { deliver_policy: "by_start_sequence", opt_start_seq: effectiveFloor(consumer.state) + 1 }),
    });
    const state =
      change.keepsStart && consumer.state ? withStartPosition(consumer.state, consumer.config) : consumer.state;
    return { ...consumer, state, config: Object.fromEntries(config.filter(([, value]) => value !== null)) };
  }
}
