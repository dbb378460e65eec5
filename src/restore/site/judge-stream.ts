import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { firstFrom, openHistory } from "../../source/merge/history.ts";

/**
 * `back`: it has the backup, and perhaps newer messages. `unproven`: it seems so, but it has no message of the backup
 * any more. `partial`: it has only the beginning of the backup, or the interrupted run may have made it.
 * `other`: it is another stream of that name.
 */
export type Verdict = "back" | "unproven" | "partial" | "other";

export interface Evidence {
  /** The last sequence in the backup. */
  readonly lastSequence: number;
  /** The creation times of the streams that restores have made from it. */
  readonly restored: readonly string[];
  /** When the interrupted run began that this one continues; RFC 3339. */
  readonly since: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The clocks of a server and a store may differ by so much. */
const skewMs = 2_000;

/**
 * Says whether a live stream is a restored backup. A restore keeps the sequences and times of messages, and writes them
 * in order. So the last one that both have decides. Throws what the API and the source throw.
 */
export async function judgeStream(
  api: JetStreamApi,
  info: StreamInfo,
  source: BackupSource,
  { lastSequence, restored, since, signal }: Evidence,
): Promise<Verdict> {
  const { state, created } = info;
  const history = await openHistory(source, signal);
  const { sequences, description } = history;
  // Messages that had to be published again have new times.
  const mayHaveNewTimes = info.config.storage === "memory" && !versionRules(api.serverVersion).memorySnapshots;
  const isSame = async (seq: number): Promise<boolean | undefined> => {
    if (state.messages === 0 || seq < Math.max(1, state.first_seq) || seq > lastSequence) return undefined;
    const [live, stored] = await Promise.all([findMessage(api, info, { seq }), firstFrom(history, seq)]);
    if (!live) return undefined;
    const isEqual = stored?.sequence === seq && Number(stored.time / 1_000_000n) === live.timeMs;
    return isEqual || (mayHaveNewTimes ? undefined : false);
  };
  const isLong = state.last_seq >= lastSequence;
  const last = await isSame(sequences.upTo(state.last_seq).last);
  const first = last || (await isSame(state.first_seq));
  if (first) return isLong && last !== false ? "back" : "partial";
  // A transfer that broke off may have left an empty stream, which publishers then use.
  const isOfRun = since !== undefined && Date.parse(created) >= Date.parse(since) - skewMs;
  if (first === false || last === false) return isOfRun ? "partial" : "other";
  const isKnown = [description.created, ...restored].some((time) => Date.parse(time ?? "") === Date.parse(created));
  if (isLong && (isKnown || sequences.count === 0)) return "back";
  return !isOfRun ? "other" : isLong ? "unproven" : "partial";
}
