import { ignoring, RelightError } from "../../../errors.ts";
import { gotNoAnswer, hasErrCode } from "../../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../../jetstream/leader-response.ts";
import { maxPayloadOf } from "../../../jetstream/link-limit.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Context, throwIfCancelled } from "../../../system/context.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import { retry, until } from "../../../system/until.ts";
import { nameList } from "../../../text/text.ts";

/** A replica compacts its log once that exceeds 8 MiB. On 2.10, its estimate leaves out one entry. */
const paddingBytes = 9 * 1024 * 1024;
const maxEntryBytes = 256 * 1024;
const concurrency = 4;
const duringElections = { timeoutMs: 2_000 };

/** During an election nobody responds, or a follower reports that the group has no leader. */
const isElection = (error: unknown): boolean =>
  gotNoAnswer(error) || hasErrCode(ApiErrorCode.noQuorumOrUnavailable)(error);

const falseIfElection = (error: unknown): false | Promise<never> => (isElection(error) ? false : Promise.reject(error));

export interface PublishedStream {
  readonly stream: string;
  readonly lastSequence: number;
  /** No message has a subject below this one. */
  readonly unusedSubject: string;
}

/**
 * Makes every replica store the published messages and drop them from its Raft log. The stream must keep its temporary
 * configuration until this returns.
 *
 * The log has each message as it was published, and a replica applies its current configuration to it. A memory replica
 * that restarts replays the leader's log, and a slow one may still be applying it. Under the final configuration they would
 * store the temporary subjects, and evict messages to make room for fillers. Once the log is compacted, a replica copies
 * the leader's stored messages instead.
 *
 * No API requests a compaction, so purges that match nothing fill the log. A message with a wrong
 * `Nats-Expected-Last-Msg-Id` would be cheaper, but 2.14.6 takes it for a write error and stops the stream. Source:
 * nats-server `server/jetstream_cluster.go` (`monitorStream`, `applyStreamEntries`).
 *
 * Throws RESTORE_FAILED if a replica does not confirm the messages, CANCELLED, and what the API throws.
 */
export async function compactRaftLog(context: Context, api: JetStreamApi, published: PublishedStream): Promise<void> {
  const entryBytes = Math.min(maxEntryBytes, Math.floor(maxPayloadOf(api) / 2));
  const filter = `${published.unusedSubject}.${"x".repeat(entryBytes)}`;
  const purge = (): Promise<unknown> => api.request(`STREAM.PURGE.${published.stream}`, { filter });
  await inParallel(Array.from({ length: Math.ceil(paddingBytes / entryBytes) }), concurrency, async () => {
    throwIfCancelled(context);
    await retry(context, timings.twoElections, purge, isElection);
  });
  await confirmReplicas(context, api, published);
  await awaitFollowers(context, api, published.stream);
}

/**
 * Lets each replica lead once. A follower that is "current" has only received the log, whereas a leader answers a purge
 * after it has applied all earlier entries.
 *
 * A replica that is offline, or that no leader has heard from, is skipped. It will find the log compacted.
 */
async function confirmReplicas(context: Context, api: JetStreamApi, published: PublishedStream): Promise<void> {
  const { stream, lastSequence, unusedSubject } = published;
  const confirmed = new Set<string>();
  const heard = new Set<string>();
  let unconfirmed: readonly string[] = [];
  const confirmLeader = async (): Promise<boolean> => {
    const info = await api.request<StreamInfo>(`STREAM.INFO.${stream}`, undefined, duringElections);
    if (!isLeaderResponse(info) || info.state.last_seq < lastSequence) return false;
    const { leader = "", replicas } = info.cluster ?? {};
    if (!confirmed.has(leader)) {
      await api.request(`STREAM.PURGE.${stream}`, { filter: `${unusedSubject}.x` }, duringElections);
      confirmed.add(leader);
    }
    for (const { name, active } of replicas ?? []) if (active > 0) heard.add(name);
    const waiting = (replicas ?? []).filter(({ name, offline }) => heard.has(name) && !offline && !confirmed.has(name));
    unconfirmed = waiting.map(({ name }) => name);
    const next = waiting.find(({ current }) => current);
    if (next) await transferLeadership(api, stream, next.name);
    return waiting.length === 0;
  };
  if (await until(context, timings.leaderRotation, () => confirmLeader().catch(falseIfElection))) return;
  const which = unconfirmed.length > 0 ? `the replicas on ${nameList(unconfirmed)}` : "the stream's leader";
  throw new RelightError("RESTORE_FAILED", `failed to restore "${stream}": ${which} did not confirm the messages`, {
    context: { stream },
    hint: "Check that all servers of the cluster are running, then rerun the command.",
  });
}

/** A follower that has not heard of the last leader yet would answer the restore's next request with an error. */
async function awaitFollowers(context: Context, api: JetStreamApi, stream: string): Promise<void> {
  const areFollowing = async (): Promise<boolean> => {
    const info = await api.request<StreamInfo>(`STREAM.INFO.${stream}`, undefined, duringElections);
    const replicas = info.cluster?.replicas ?? [];
    return isLeaderResponse(info) && replicas.every(({ current, offline, active }) => current || offline || !active);
  };
  await until(context, timings.stepDown, () => areFollowing().catch(falseIfElection));
}

/** Servers before 2.11 refuse a preferred leader. They choose one at random, so the caller may need several rounds. */
async function transferLeadership(api: JetStreamApi, stream: string, preferred: string): Promise<void> {
  const stepDown = (body?: object): Promise<unknown> =>
    api.request(`STREAM.LEADER.STEPDOWN.${stream}`, body, duringElections);
  const response = await stepDown({ placement: { preferred } }).catch(ignoring("API_ERROR"));
  if (!response) await stepDown().catch(ignoring("API_ERROR"));
}
