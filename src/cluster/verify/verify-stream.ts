import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import type { Context } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { type Patience, pause, until } from "../../system/until.ts";
import { replicasOf } from "./open-replica.ts";
import { type Pace, type RangesRead, type ReadRangesOptions, readRanges, sampleRanges } from "./read-ranges.ts";
import {
  describeVerified,
  type SequenceRun,
  type Verdict,
  type VerifiedReplica,
  type VerifiedStream,
  withoutContent,
  worstOf,
} from "./verified-stream.ts";

export interface VerifyStreamOptions extends Context {
  readonly api: JetStreamApi;
  /** The result of comparing the counters. */
  readonly counted: VerifiedStream;
  /** The most messages to read, in several places. Undefined: all. */
  readonly sample?: number | undefined;
  /** Reads only these sequences, and ends early after `maxBytes`. The verdict is about `content` of the result. */
  readonly part?: { readonly range: SequenceRun; readonly maxBytes: number } | undefined;
  readonly pace: Pace;
  readonly onBytes?: ((bytes: number) => void) | undefined;
}

/** How often differences are read again before they count, because replicas of an active stream differ for moments. */
const confirmations = 2;
const confirmAfterMs = 1_000;
const settling: Patience = { withinMs: 9_000, everyMs: confirmAfterMs };
/** The most ranges that are read again one by one. If there are more, they are read as one. */
const rangesAgain = 24;

/**
 * Reads every replica of a stream up to its present last message, and compares them message by message. If the stream
 * changed meanwhile, reads the differences again. Changes nothing except for short-lived consumers.
 *
 * Throws CANCELLED, STREAM_NOT_FOUND, and what the API throws.
 */
export async function verifyStream(options: VerifyStreamOptions): Promise<VerifiedStream> {
  const { api, counted, sample, part } = options;
  const seconds = stopwatch(options);
  const before = await api.streamInfo(counted.stream);
  const { first_seq: first, last_seq: last, messages, bytes } = before.state;
  const servers = counted.replicas.map(({ server }) => server);
  if (messages === 0) {
    return {
      ...counted,
      reason: counted.verdict === "proven" ? "empty on all replicas" : counted.reason,
      content: { firstSeq: first, lastSeq: last, messages: 0, sampled: false, tookMs: Math.round(seconds() * 1_000) },
      replicas: counted.replicas.map((replica) => ({ ...replica, read: 0 })),
    };
  }
  const size = Math.max(servers.length, before.config.num_replicas ?? 1);
  const open = await replicasOf({ api, info: before, replicas: size, signal: options.signal, clock: options.clock });
  if ("reason" in open) return withoutContent(counted, open.reason);

  const [from, through] = part?.range ?? [1, last];
  const whole: SequenceRun = [Math.max(from, first), Math.min(through, last)];
  const ranges = sample === undefined || messages <= sample ? [whole] : sampleRanges(whole, sample);
  const sampled = ranges.length !== 1 || ranges[0] !== whole;
  const reading: ReadRangesOptions = {
    ...options,
    open,
    servers,
    ranges,
    averageBytes: bytes / messages,
  };
  const read = await readRanges({ ...reading, maxBytes: part?.maxBytes });
  let after = await api.streamInfo(counted.stream);
  let suspects = suspectsOf(read);
  let firstSeq = Math.max(first, after.state.first_seq);
  let behind = behindIn(after);
  if (suspects.size > 0 && !isAtRest(before, after)) {
    for (let round = 0; round < confirmations && suspects.size > 0; round++) {
      behind = behindIn(await settle(options, counted.stream));
      const again = suspectsOf(await readRanges({ ...reading, ranges: partsOf(suspects), onBytes: undefined }));
      // Only differences that every reading shows count.
      suspects = intersect(suspects, again);
      after = await api.streamInfo(counted.stream);
    }
    firstSeq = Math.max(firstSeq, after.state.first_seq);
  }
  // An only replica has nothing to be compared with but its own count, which must not depend on a pause of publishers.
  const isSteady = servers.length === 1 ? hasOnlyGrown(before, after) : isAtRest(before, after);
  const isCountKnown = isSteady && !sampled && part === undefined;
  const replicas = counted.replicas.map((replica) =>
    judgeReplica(replica, read, suspects, { messages: isCountKnown ? messages : null, firstSeq, sampled, behind }),
  );
  const content = {
    firstSeq: whole[0],
    lastSeq: read.stoppedAt ?? whole[1],
    messages: read.messages,
    sampled,
    tookMs: Math.round(seconds() * 1_000),
  };
  const verdict = replicas.length === 0 ? "unproven" : worstOf(replicas.map((replica) => replica.verdict));
  const judged = { ...counted, verdict, content, replicas };
  return { ...judged, reason: describeVerified(judged) };
}

/**
 * Waits until no replica is far behind, at least one second and at most ten. A replica that is behind still has
 * messages that the others removed.
 */
async function settle(options: VerifyStreamOptions, stream: string): Promise<StreamInfo> {
  await pause(options, confirmAfterMs);
  return await until(options, settling, () => options.api.streamInfo(stream), allKeepUp);
}

/** The followers that lack more than the messages in flight, without those that the cluster calls offline. Pure. */
export const behindIn = ({ cluster }: StreamInfo): readonly string[] =>
  (cluster?.replicas ?? []).flatMap(({ name, current, offline = false, active, lag = 0 }) =>
    offline || isReplicaCaughtUp({ current, offline, activeMs: active / 1e6, lag }) ? [] : name,
  );

const allKeepUp = (info: StreamInfo): boolean => behindIn(info).length === 0;

/** True if nothing was published, removed, elected or caught up between two probes. Then the differences are real. */
function isAtRest(before: StreamInfo, after: StreamInfo): boolean {
  const { state: a } = before;
  const { state: b } = after;
  return (
    allKeepUp(before) &&
    allKeepUp(after) &&
    before.created === after.created &&
    before.cluster?.leader === after.cluster?.leader &&
    a.messages === b.messages &&
    a.first_seq === b.first_seq &&
    a.last_seq === b.last_seq &&
    (a.num_deleted ?? 0) === (b.num_deleted ?? 0)
  );
}

const hasOnlyGrown = ({ created, state: a }: StreamInfo, { created: now, state: b }: StreamInfo): boolean =>
  created === now && b.last_seq >= a.last_seq && b.messages - a.messages === b.last_seq - a.last_seq;

interface Suspect {
  readonly missing: SequenceRanges;
  readonly unlike: SequenceRanges;
}

function suspectsOf({ findings }: RangesRead): ReadonlyMap<string, Suspect> {
  return new Map(
    findings.filter(({ missing, unlike }) => missing.count + unlike.count > 0).map((one) => [one.name, one]),
  );
}

function intersect(a: ReadonlyMap<string, Suspect>, b: ReadonlyMap<string, Suspect>): ReadonlyMap<string, Suspect> {
  const both = new Map<string, Suspect>();
  for (const [server, { missing, unlike }] of a) {
    const again = b.get(server);
    if (!again) continue;
    const left = { missing: missing.intersection(again.missing), unlike: unlike.intersection(again.unlike) };
    if (left.missing.count + left.unlike.count > 0) both.set(server, left);
  }
  return both;
}

/** The ranges of all suspects, merged. */
function partsOf(suspects: ReadonlyMap<string, Suspect>): readonly SequenceRun[] {
  let all = new SequenceRanges();
  for (const { missing, unlike } of suspects.values()) all = all.union(missing).union(unlike);
  return all.runs > rangesAgain ? [[all.first, all.last]] : [...all];
}

interface ReadStream {
  /** The leader's count, if the stream did not change and was read in full. Otherwise null. */
  readonly messages: number | null;
  readonly firstSeq: number;
  readonly sampled: boolean;
  /** The servers whose replicas were behind when the differences were last read. */
  readonly behind: readonly string[];
}

function judgeReplica(
  counted: VerifiedReplica,
  read: RangesRead,
  suspects: ReadonlyMap<string, Suspect>,
  stream: ReadStream,
): VerifiedReplica {
  const failure = read.notRead.get(counted.server);
  if (failure) return { ...counted, verdict: worstOf([counted.verdict, "unproven"]), notRead: failure.message };
  const found = read.findings.find(({ name }) => name === counted.server);
  const { missing = new SequenceRanges(), unlike = new SequenceRanges() } = suspects.get(counted.server) ?? {};
  const stopped = read.holes.get(counted.server) ?? new SequenceRanges();
  // Messages that the stream removed from its front meanwhile do not count as missing.
  const gone = missing.above(stream.firstSeq - 1);
  // What a replica lacks while it catches up is no damage.
  if (gone.count > 0 && unlike.count === 0 && stream.behind.includes(counted.server)) {
    return { ...counted, verdict: worstOf([counted.verdict, "unproven"]), notRead: "the replica is still catching up" };
  }
  const short = stream.messages === null || !found ? 0 : stream.messages - found.read;
  // The replica counts these messages but does not deliver them, so they are unreadable. Some servers stop before them,
  // others skip them.
  const claims = short > 0 && counted.counted?.messages === stream.messages;
  let unreadable = claims ? gone : gone.intersection(stopped);
  const lacks = gone.difference(unreadable);
  // No other replica shows which messages there were, so the whole hole counts as unreadable.
  if (short > 0 && gone.count === 0) unreadable = stopped;
  const counters = [...counted.counters];
  if (short > 0 && gone.count + unreadable.count === 0) {
    counters.push(`reports ${stream.messages} messages but returned ${found?.read}`);
  }
  const bad = unreadable.count + lacks.count + unlike.count + counters.length > 0;
  // A replica that was read in full and matches the others is proven, even if its counters changed.
  const verdictIfUndamaged = stream.sampled ? counted.verdict : "proven";
  const verdict: Verdict = bad ? "damaged" : verdictIfUndamaged;
  return {
    ...counted,
    verdict,
    read: found?.read ?? null,
    unreadable: [...unreadable],
    missing: [...lacks],
    unlike: [...unlike],
    counters,
  };
}
