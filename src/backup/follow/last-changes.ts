import { asRelightError, RelightError } from "../../errors.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Clock } from "../../system/clock.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { askAllConsumers } from "./due-streams.ts";
import { type FollowerState, unsureAt, withoutChain } from "./lagging-streams.ts";
import type { Lagging, Stall } from "./watchdog.ts";

export interface LastRound {
  readonly clock: Clock;
  readonly withinMs: number;
  readonly advanceWatermark: () => void;
  /** Connects again, and looks for new accounts. What it throws is the reason that those are unknown. */
  readonly look?: () => Promise<unknown>;
  /** Begins the snapshots that streams wait for. Without it, those streams are left out. */
  readonly beginSnapshots?: () => void;
}

const roundMs = 100;
/** Consumers that do not answer must not use up the time for messages. */
const consumersMs = 1_000;
const causesShown = 5;
/** Two rounds cover the acknowledgements that were read last, and the third writes that into the log. */
const coveringRounds = 3;

/** Reads all that has happened until now, and returns the streams for which that was not done in time. Never rejects. */
export async function readLastChanges(state: FollowerState, round: LastRound): Promise<readonly Lagging[]> {
  const { clock, withinMs } = round;
  const now = clock.monotonic();
  const accounts = [...state.accounts.values()].filter(({ isConnected }) => isConnected);
  const stop = new AbortController();
  const asking = Promise.all(
    accounts.map(({ session, streams }) => askAllConsumers(session, streams.values(), stop.signal)),
  );
  let unseen: RelightError | undefined = new RelightError("TIMEOUT", "timed out listing accounts");
  const looking = Promise.resolve(round.look?.())
    .then(() => undefined, asRelightError)
    .then((error) => {
      unseen = error;
    });
  await endsWithin(asking, consumersMs, round);
  stop.abort();
  // A change of consumers is stored with the state that follows it.
  const time = clock.monotonic();
  for (;;) {
    const reading = Promise.all([looking, ...[...state.accounts.values()].map((account) => account.complete(time))]);
    const isLate = clock.monotonic() + roundMs >= now + withinMs;
    const pause = clock.sleep(roundMs);
    await Promise.race([reading, pause]);
    const missing = [...(round.beginSnapshots ? withoutChain(state) : []), ...unsureAt(state, time)];
    if (missing.length === 0 && !unseen) {
      await coverAcks(state, round, now + withinMs);
      return [];
    }
    if (isLate)
      return missing.length > 0 ? missing : [{ account: "*", stream: "*", cause: () => unseen as RelightError }];
    round.beginSnapshots?.();
    await pause;
  }
}

/** Confirms all streams again, so that a restore need not repeat the last work. Best effort. Never rejects. */
async function coverAcks(
  state: FollowerState,
  { clock, advanceWatermark }: LastRound,
  deadline: number,
): Promise<void> {
  const accounts = [...state.accounts.values()];
  const isCovered = (): boolean =>
    accounts.every(({ streams }) =>
      [...streams.values()].every(({ end, uncoveredAcks }) => end || uncoveredAcks.isEmpty),
    );
  for (let count = 0; count < coveringRounds && !isCovered(); count++) {
    advanceWatermark();
    const time = clock.monotonic();
    for (;;) {
      if (clock.monotonic() + roundMs >= deadline) return;
      const pause = clock.sleep(roundMs);
      await Promise.race([Promise.all(accounts.map((account) => account.complete(time))), pause]);
      if (unsureAt(state, time).next().done) break;
      await pause;
    }
  }
}

/** The error of a follower that has ended without these streams. `unstored`: what the store has not taken. Pure. */
export function lacksError(unread: readonly Stall[], unstored: RelightError | undefined): RelightError | undefined {
  const [first] = unread;
  if (!first) return unstored;
  const more = unread.slice(causesShown).flatMap(({ streams }) => streams).length;
  const lines = [
    ...(unstored ? [unstored.message] : []),
    ...unread.slice(0, causesShown).map(({ streams, cause }) => {
      return `failed to back up the latest changes to ${shortNameList(streams.map(keyOf))}. Cause: ${cause.message}`;
    }),
    ...(more > 0 ? [`${countText(more, "more stream")} also failed`] : []),
  ];
  const stored = (unstored?.context.streams ?? []) as readonly string[];
  return new RelightError(unstored?.code ?? "NOT_FOLLOWED", lines.join("\n"), {
    hint: unstored?.hint ?? "Fix the error, then run a backup to save the messages that are still in the streams.",
    context: { streams: [...new Set([...stored, ...unread.flatMap(({ streams }) => streams.map(keyOf))])].sort() },
  });
}
