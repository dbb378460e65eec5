// The first check of a stream during a backup. It compares the stream's metadata with its last record, and reads no
// messages. The stream is either unchanged, has changed by ordinary publishes and deletions, or is suspicious.

import type { StreamInfo } from "../../jetstream/api-types.ts";
import { comparedStream } from "../../jetstream/compared-config.ts";
import type { StoredConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { listedState, type SeenStream, seeStream } from "../reader/live-messages.ts";
import { stateDisagrees } from "./disagreement.ts";
import { isSameJson } from "./same-json.ts";
import type { StoreContext } from "./store-context.ts";

/** A stream's current state, and whether it matches the last backup. */
export interface ComparedStream {
  /** The most recent state that was fetched. */
  readonly observed: SeenStream;
  /** Its configuration, messages and consumers are those of the record. */
  readonly isUnchanged: boolean;
  /** The metadata contradicts the record or cannot confirm it, so all stored messages have to be compared. */
  readonly disagrees: boolean;
}

/** Up to this size, reading all messages costs no more than fetching a long list of deleted sequences. */
const smallBytes = 4 * 1024 * 1024;

/**
 * `listed` is the stream's state from the account's list, and must be newer than `consumers`. If it matches the
 * record, that saves a request. Throws if a request to the server fails.
 */
export async function compareWithBackup(
  { session, now }: Pick<StoreContext, "session" | "now">,
  { listed, consumers }: { readonly listed: SeenStream; readonly consumers: readonly StoredConsumer[] },
  lastRecord: StreamRecord | undefined,
): Promise<ComparedStream> {
  const looksUnchanged = lastRecord !== undefined && hasSameMetadata(lastRecord, listed.info);
  const summary = looksUnchanged ? listed : await seeStream(session, listed.info.config.name, now);
  if (lastRecord === undefined) return { observed: summary, isUnchanged: false, disagrees: false };

  // Equal counts can hide different gaps, so fetch the exact sequences. That fails if there are too many gaps.
  const stateWithSequences = await listedState(session, summary, now);
  const currentState = stateWithSequences ?? summary;
  const sequences = stateWithSequences?.live;
  const { info } = currentState;

  const hasSameSequences = sequences
    ? sequences.equals(lastRecord.live)
    : lastRecord.live.count === info.state.messages;
  const isUnchanged =
    hasSameMetadata(lastRecord, info) && hasSameSequences && isSameJson(lastRecord.consumers, consumers);
  const shouldReadInstead = sequences === undefined && info.state.bytes <= smallBytes;
  return {
    observed: currentState,
    isUnchanged,
    disagrees: stateDisagrees(lastRecord, info, sequences) || shouldReadInstead,
  };
}

const counters = ["messages", "bytes", "first_seq", "last_seq", "num_deleted", "consumer_count"] as const;

/** Compares only fields that the account's stream list has too. */
function hasSameMetadata(record: StreamRecord, info: StreamInfo): boolean {
  if (record.created !== info.created) return false;
  // A move needs a new record, because a restore places the stream in the recorded cluster.
  const hasMoved = record.cluster !== undefined && Boolean(info.cluster?.name) && record.cluster !== info.cluster?.name;
  if (hasMoved) return false;
  // After a crash, other messages can fill the same sequences and give the same counters.
  if (record.state.last_ts !== info.state.last_ts) return false;
  const hasSameCounters = counters.every((counter) => (record.state[counter] ?? 0) === (info.state[counter] ?? 0));
  return hasSameCounters && isSameJson(comparedStream(record.config), comparedStream(info.config));
}
