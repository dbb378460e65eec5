import { headers } from "@nats-io/nats-core";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { isUnansweredList } from "../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { AccountInfo, ApiErrorBody } from "../../jetstream/api-types.ts";
import { versionInAccountInfo } from "../../jetstream/host-versions.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import { timings } from "../../jetstream/timings.ts";
import { isUnusedName } from "../../jetstream/unused-name.ts";
import { mayStraddle215, versionRules } from "../../jetstream/version-rules.ts";
import type { Context } from "../../system/context.ts";
import { pause, until } from "../../system/until.ts";

// The meta leader picks a random replica to receive the archive of a replicated stream. During an upgrade to 2.15, two
// of its choices fail:
//
// - A 2.15 meta leader lets only the receiver campaign, and the newer replicas flag their votes as coming from an empty
//   log. A receiver before 2.12 reads those votes as refusals, so the stream never gets a leader and nobody answers.
// - An older meta leader ignores the consumers that a 2.15 receiver restores, so they lose their exact positions.
//
// No request can name the receiver. But nothing has been sent yet, so the empty stream can be deleted and requested again.
// Source: nats-server server/jetstream_cluster.go (`jsClusteredStreamRestoreRequest`, `requestConsumerAssignment`) and
// server/raft.go (`decodeVoteResponse`).

/** If one of three replicas is suitable, all attempts fail in 1 of 3,000 restores. */
const maxAttempts = 20;
/** A receiver before 2.12 campaigns within 800 ms. */
const campaignMs = 1_000;
/** After so many, the servers may only be slow. */
const quickAttempts = 6;
/** A receiver without a quorum answers "stream not found" only during its first 10 s. */
const maxSilenceMs = 5_000;
/** Well below the 5 s after which a receiver without data gives up. */
const probeMs = 1_000;
const apiLevelOf215 = 5;

export interface RestoreRequest {
  readonly stream: string;
  readonly replicas: number;
  readonly hasConsumers: boolean;
  /** Sends one restore request, and returns the subject for the archive. */
  readonly send: () => Promise<string>;
}

/**
 * Requests a restore until the cluster picks a receiver that works with its meta leader, and returns the subject for the
 * archive. Throws what `send` throws. A TIMEOUT has `isCollisionFree` in its context if the meta leader
 * cannot have accepted a creation of the same stream.
 */
export async function chooseReceiver(context: Context, api: JetStreamApi, request: RestoreRequest): Promise<string> {
  const { stream, replicas, hasConsumers, send } = request;
  // An old cluster may have a 2.15 member that has not shown its version, and becomes the meta leader at any time.
  const mayBeMixed = mayStraddle215(api.hostVersion) || !versionRules(api.hostVersion).readsFlaggedVotes;
  if (replicas === 1 || !mayBeMixed) return await send();

  for (let attempt = 1; attempt < maxAttempts; attempt++) {
    // Both requests leave together, so that an election is unlikely to come between them.
    const isLeader215 = isMetaLeader215(api);
    const silenceMs = attempt <= quickAttempts ? campaignMs : maxSilenceMs;
    const subject = await answerUnlessStuck(context, api, { stream, answer: send(), isLeader215, silenceMs });
    if (subject !== undefined) {
      const losesConsumers = hasConsumers && (await isLeader215) === false && (await isReceiver215(api, stream));
      if (!losesConsumers) return subject;
    }
    await withdraw(context, api, stream);
  }
  return await send();
}

/** Deletes the stream that a request has just created. If that fails, the next request finds the name taken. */
async function withdraw(context: Context, api: JetStreamApi, stream: string): Promise<void> {
  const remove = async (): Promise<boolean> => {
    try {
      await api.request(`STREAM.DELETE.${stream}`, undefined, { timeoutMs: probeMs });
      return true;
    } catch (error) {
      if (!isUnansweredList(error)) return true;
    }
    // An election may have swallowed the deletion. If it has not, the name may be another client's by now.
    await until(context, timings.twoElections, async () => (await isMetaLeader215(api)) !== undefined);
    return !(await hasOnlyName(context, api, stream));
  };
  await until(context, timings.twoElections, remove);
  // The replicas may confirm the deletion before the meta leader has applied it.
  const isGone = async (): Promise<boolean> =>
    !(await api.streamNames()).includes(stream) || (await api.findStream(stream)) !== undefined;
  await until(context, { ...timings.assignment, everyMs: 5, longestPauseMs: 100 }, () => isGone().catch(ignoring()));
}

/** Whether the name is assigned, and no server has a stream. False if in doubt. */
async function hasOnlyName(context: Context, api: JetStreamApi, stream: string): Promise<boolean> {
  try {
    return (await api.streamNames()).includes(stream) && (await isUnusedName(api, stream, context));
  } catch {
    return false;
  }
}

/** Undefined during an election. */
async function isMetaLeader215(api: JetStreamApi): Promise<boolean | undefined> {
  const account = await api.request<AccountInfo>("INFO", undefined, { timeoutMs: probeMs }).catch(ignoring());
  return account && isAtLeast(versionInAccountInfo(account), 2, 15);
}

interface PendingRequest {
  readonly stream: string;
  readonly answer: Promise<string>;
  readonly isLeader215: Promise<boolean | undefined>;
  readonly silenceMs: number;
}

/**
 * Returns undefined if the request has taken the name, and no server has a stream or is about to answer. That needs a
 * 2.15 meta leader: under an older one the same signs may mean a collision, whose deletion can hang the meta group.
 */
async function answerUnlessStuck(
  context: Context,
  api: JetStreamApi,
  { stream, answer, isLeader215, silenceMs }: PendingRequest,
): Promise<string | undefined> {
  const ended = new AbortController();
  const watching = { ...context, signal: ended.signal };
  let isCollisionFree = false;
  const isStuck = async (): Promise<boolean> => {
    await pause(watching, silenceMs);
    isCollisionFree = ((await isLeader215) ?? (await isMetaLeader215(api))) === true;
    return isCollisionFree && (await until(watching, timings.assignment, () => hasOnlyName(watching, api, stream)));
  };
  const verdict = isStuck().then(
    (stuck) => (stuck ? undefined : answer),
    () => answer,
  );
  try {
    return await Promise.race([answer, verdict]);
  } catch (error) {
    if (!isCollisionFree || !isRelightError(error, "TIMEOUT")) throw error;
    throw new RelightError("TIMEOUT", error.message, { cause: error, context: { ...error.context, isCollisionFree } });
  } finally {
    ended.abort();
  }
}

/**
 * Only the receiver answers for the stream, and its "stream not found" has no version. But from 2.12 on, a server first
 * refuses a request that requires a higher API level than its own. False if in doubt.
 */
async function isReceiver215(api: JetStreamApi, stream: string): Promise<boolean> {
  const errorAtLevel = async (level: number): Promise<number | undefined> => {
    const required = headers();
    required.set("Nats-Required-Api-Level", String(level));
    const options = { headers: required, timeout: probeMs };
    const response = await api.connection.request(`${api.prefix}.STREAM.INFO.${stream}`, "", options);
    return response.json<{ readonly error?: ApiErrorBody }>().error?.err_code;
  };
  const [at215, beyondAny] = await Promise.all([apiLevelOf215, 1_000_000].map(errorAtLevel)).catch(() => []);
  return at215 === ApiErrorCode.streamNotFound && beyondAny === ApiErrorCode.requiredApiLevel;
}
