import { isoTime, largestGap } from "../../formats/directory/archive-facts.ts";
import type { Repository } from "../../repository/repository.ts";
import { bucketRules, planEdit } from "../archive-edit/edit-plan.ts";
import { consumersAhead } from "../stream-restore/consumers-ahead.ts";
import { factsOfState } from "../stream-restore/foresee-facts.ts";
import { expiredBefore } from "../stream-restore/prepare-restore.ts";
import type { RestoreSource, RestoreWishes } from "../stream-restore/restore-plan.ts";
import type { StreamState } from "./choose-state.ts";
import { lastSequenceOf } from "./export-stream.ts";
import { storedConsumers } from "./stored-consumers.ts";
import { StreamReader } from "./stream-reader.ts";

export interface ForeseenSource {
  readonly source: RestoreSource;
  /** What a new name changes in a bucket, as sentences. */
  readonly changes: readonly string[];
}

/**
 * What a restore is planned from, as the record and a few messages tell it: for a large stream that takes a moment, and an export takes long.
 * Undefined where only all messages tell it. Throws what reading the repository throws.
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
  // What consumers acknowledged depends on the subjects of the messages, and a bucket's new name on those of consumers.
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
  // The export moves them back, and says so.
  if (consumersAhead(facts).length > 0) return undefined;
  const { config, notes: changes } = isBucketRenamed
    ? planEdit({ config: record.config, format: "v2" }, { spec: {}, rename: name })
    : { config: record.config, notes: [] };
  const cutOff = expiredBefore(config, wishes);
  const expired = cutOff === undefined ? 0 : live.countUpTo(await reader.lastBefore(cutOff));
  return { source: { config, facts, expired, now: Date.now() }, changes };
}
