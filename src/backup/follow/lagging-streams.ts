import { catalogue, isRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { FollowedAccount } from "./followed-account.ts";
import type { FollowedStream } from "./followed-stream.ts";
import type { LogWriter } from "./log-writer.ts";
import type { SnapshotAttempts } from "./snapshot-attempts.ts";
import { type Lagging, unexplained } from "./watchdog.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

/** All that a follower knows of its streams. Times are by the monotonic clock. */
export interface FollowerState {
  readonly accounts: ReadonlyMap<string, FollowedAccount>;
  /** Streams of accounts that it has no connection to. */
  readonly strangers: readonly Named[];
  readonly attempts: SnapshotAttempts;
  readonly writer: LogWriter;
}

/** The streams that are behind, or may be, and have not moved since that time. */
export function* unmovedSince(state: FollowerState, since: number): Generator<Lagging> {
  const { accounts, attempts, writer } = state;
  const unstored = writer.uploadingSince < since ? writer.pendingStreams : undefined;
  for (const [account, owner] of accounts) {
    const { isListedInTime, standing } = owner;
    for (const [stream, chain] of owner.streams) {
      if (chain.end) continue;
      const isAtRest = isListedInTime && !chain.isDue && !chain.isStepping && chain.feed.backlog.isEmpty;
      const hasMoved = isAtRest || standing.answeredAt(chain) >= since || chain.feed.readAt >= since;
      if (hasMoved && !unstored?.has(keyOf({ account, stream }))) continue;
      yield { account, stream, cause: () => withAdvice(causeOfChain(state, { account, stream }, owner, chain)) };
    }
  }
  for (const one of withoutChain(state)) {
    // A stream takes no messages while a restore changes it.
    if (attempts.isPostponed(one)) continue;
    const hasFailed = attempts.failureOf(one) !== undefined;
    if (hasFailed || !attempts.hasMoved(one, since))
      yield { ...one, isSlow: isRelightError(one.cause(), "NOT_FOLLOWED") };
  }
}

/** The followed streams and accounts of which something from before that time may not even be on its way to the store. */
export function* unsureAt(state: FollowerState, time: number): Generator<Lagging> {
  for (const [account, owner] of state.accounts) {
    const unsure = [...owner.streams].filter(([, chain]) => !chain.end && owner.standing.sureAt(chain) < time);
    for (const [stream, chain] of unsure)
      yield { account, stream, cause: () => withAdvice(causeOfChain(state, { account, stream }, owner, chain)) };
    if (unsure.length > 0 || owner.standing.listedAt >= time) continue;
    const all = { account, stream: "*" };
    const unlisted = (): RelightError => new RelightError("TIMEOUT", "timed out listing the account's streams");
    yield { ...all, cause: () => withAdvice(causeOfAccount(state, all, owner) ?? unlisted()) };
  }
}

/** The streams that need a snapshot. */
export function* withoutChain(state: FollowerState): Generator<Lagging> {
  const { accounts, strangers, attempts } = state;
  for (const one of strangers) yield { ...one, cause: () => attempts.causeOf(one) };
  for (const [account, owner] of accounts) {
    for (const stream of owner.withoutChain) {
      const one = { account, stream };
      const cause = (): RelightError =>
        causeOfAccount(state, one, owner) ??
        owner.standing.silenceOf(stream) ??
        silentStore(state) ??
        attempts.causeOf(one);
      yield { ...one, cause: () => withAdvice(cause()) };
    }
  }
}

const silentStore = ({ writer }: FollowerState): RelightError | undefined =>
  writer.isStoreFailing ? writer.fault : undefined;

function causeOfAccount({ attempts }: FollowerState, one: Named, owner: FollowedAccount): RelightError | undefined {
  const fault = owner.standing.faultOf(owner.session);
  // Only a new connection tells why the server refuses.
  const tried = fault && attempts.failureOf(one);
  return isRelightError(tried, "AUTH_FAILED", "CONNECT_FAILED", "CREDENTIALS_INVALID") ? tried : fault;
}

function causeOfChain(state: FollowerState, one: Named, owner: FollowedAccount, chain: FollowedStream): RelightError {
  const { standing } = owner;
  const known =
    silentStore(state) ??
    causeOfAccount(state, one, owner) ??
    standing.silenceOf(one.stream) ??
    standing.errorOf(chain);
  if (known) return known;
  if (chain.feed.isQueued || (chain.isStepping && chain.feed.backlog.bytes > 0 && state.writer.isFull)) {
    const hint =
      "Wait for the backup to catch up. If the lag persists, check the throughput to the store and to the NATS servers.";
    return new RelightError("NOT_FOLLOWED", "the backlog of messages is too large to back up immediately", { hint });
  }
  if (chain.isStepping || !owner.isListedInTime)
    return new RelightError("TIMEOUT", "waiting for the NATS servers to respond");
  return new RelightError(unexplained, "unknown cause", {
    hint: "Restart the continuous backup, and file a bug report that includes the log.",
  });
}

/** The usual hint of these errors is to run a command again, which is no help with a follower. */
function withAdvice(error: RelightError): RelightError {
  const { code, message, context, hint } = error;
  const isUsual = ["TIMEOUT", "CONNECTION_LOST", "STREAM_OFFLINE"].includes(code) && hint === catalogue[code].hint;
  if (!isUsual) return error;
  const advice = `Relight will keep retrying. Check the NATS servers: ${shellCommand`relight cluster status`}`;
  return new RelightError(code, message, { context, hint: advice });
}
