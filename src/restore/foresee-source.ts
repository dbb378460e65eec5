import { bucketRules, planEdit } from "../archive/edit/edit-plan.ts";
import { isoTime, largestGap } from "../formats/directory/archive-facts.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamState } from "../source/choose-state.ts";
import { lastSequenceOf } from "../source/export-stream.ts";
import { restoreWarnings } from "../source/moment-warnings.ts";
import { storedConsumers } from "../source/stored-consumers.ts";
import { StreamReader } from "../source/stream-reader.ts";
import { consumersAhead } from "./plan/consumers-ahead.ts";
import { factsOfState } from "./plan/foresee-facts.ts";
import { expiredBefore } from "./plan/prepare-restore.ts";
import type { RestoreSource, RestoreWishes } from "./plan/restore-plan.ts";

export interface ForeseenSource {
  readonly source: RestoreSource;
  /** Describes the changes that renaming makes to a bucket. */
  readonly changes: readonly string[];
  /** How the stream may differ from what it was at that moment. */
  readonly warnings: readonly string[];
}

/**
 * Derives the input of a restore plan from the record and a few messages, which avoids a slow export. Returns undefined
 * if the plan depends on all messages. Throws the repository's read errors.
 */
export async function foreseeSource(
  repository: Repository,
  state: StreamState,
  wishes: Pick<RestoreWishes, "as" | "ifExists">,
): Promise<ForeseenSource | undefined> {
  const reader = await StreamReader.open(repository, state);
  const { record } = reader;
  const { retention, allow_msg_ttl: hasLifetimes } = record.config;
  const name = wishes.as ?? record.config.name;
  const isBucketRenamed = bucketRules(record.config.name, name).length > 0;
  // Acknowledgements depend on the subjects of the messages. Renaming a bucket depends on the subjects of its
  // consumers.
  const areConsumersRead = record.consumers.length > 0 && ((retention ?? "limits") !== "limits" || isBucketRenamed);
  if (hasLifetimes || areConsumersRead) return undefined;
  const live = await reader.sequences();
  let lastTime: bigint | undefined;
  const noteTime: Parameters<typeof reader.read>[0] = ({ rows, count }) => {
    if (count > 0) lastTime = rows.timestamp[count - 1];
  };
  if (live.count > 0) for await (const _segment of reader.read(noteTime, { firstSequence: live.last }));
  const last = lastSequenceOf(state, record, live.last);
  const said = { messages: live.count, first_seq: live.first, last_seq: last, last_ts: isoTime(lastTime) };
  const consumers = storedConsumers(reader);
  const facts = {
    ...factsOfState(said, consumers),
    ...{ lastSequence: live.last, largestGap: largestGap(live, last), decodedBytes: record.state.bytes },
  };
  // The export moves such consumers back, and reports that.
  if (consumersAhead(facts).length > 0) return undefined;
  const { config, notes: changes } = isBucketRenamed
    ? planEdit({ config: record.config, format: "v2" }, { spec: {}, rename: name })
    : { config: record.config, notes: [] };
  const cutOff = expiredBefore(config, wishes);
  const expired = cutOff === undefined ? 0 : live.countUpTo(await reader.lastBefore(cutOff));
  return { source: { config, facts, expired, now: Date.now() }, changes, warnings: restoreWarnings(state, reader) };
}
