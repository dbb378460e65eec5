import type { StreamInfo } from "../../jetstream/api-types.ts";
import { comparedStream } from "../../jetstream/compared-config.ts";
import type { StoredConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { stateDisagrees } from "./disagreement.ts";
import { listedState, type SeenStream, seeStream } from "./live-messages.ts";
import { isSameJson } from "./same-json.ts";
import type { StoreContext } from "./store-context.ts";

/** A stream's current state, and whether it matches the last backup. */
export interface ComparedStream {
  readonly seen: SeenStream;
  readonly isUnchanged: boolean;
  /** The state does not confirm the backup, so all its messages have to be compared. */
  readonly disagrees: boolean;
}

/** Reading a stream of this size again costs no more than a long list of its gaps. */
const smallBytes = 4 * 1024 * 1024;

/**
 * `listed` must have been read after `consumers`. It is then recent enough to detect an unchanged stream, and a changed
 * one is requested again. Throws if a request to the server fails.
 */
export async function compareWithBackup(
  { session, now }: Pick<StoreContext, "session" | "now">,
  { listed, consumers }: { readonly listed: SeenStream; readonly consumers: readonly StoredConsumer[] },
  known: StreamRecord | undefined,
): Promise<ComparedStream> {
  const looksUnchanged = known !== undefined && isSameStream(known, listed.info);
  const summary = looksUnchanged ? listed : await seeStream(session, listed.info.config.name, now);
  if (known === undefined) return { seen: summary, isUnchanged: false, disagrees: false };
  const exact = await listedState(session, summary, now);
  const seen = exact ?? summary;
  const hasSameCounts = isSameStream(known, seen.info) && known.live.count === seen.info.state.messages;
  const hasSameMessages = hasSameCounts && (exact?.live.equals(known.live) ?? true);
  return {
    seen,
    isUnchanged: hasSameMessages && isSameJson(known.consumers, consumers),
    disagrees: stateDisagrees(known, seen.info, exact?.live) || (!exact && seen.info.state.bytes <= smallBytes),
  };
}

const countedFields = ["messages", "bytes", "first_seq", "last_seq", "num_deleted", "consumer_count"] as const;

/** Compares only fields that the list of streams has too. */
const isSameStream = ({ created, cluster, config, state }: StreamRecord, now: StreamInfo): boolean =>
  created === now.created &&
  // A restore returns the stream to the cluster in its record.
  (cluster === undefined || !now.cluster?.name || cluster === now.cluster.name) &&
  // After a crash, other messages can fill the same sequences and give the same counts.
  state.last_ts === now.state.last_ts &&
  countedFields.every((field) => (state[field] ?? 0) === (now.state[field] ?? 0)) &&
  isSameJson(comparedStream(config), comparedStream(now.config));
