import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { lastStoredBy } from "../../jetstream/capture/last-stored-by.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { allStreams, type ObservedStream, type Probe, type StreamCheck } from "../state/cluster-state.ts";
import { type Mark, markToCheck, reusesSequence } from "../state/continuity.ts";
import type { Known } from "../state/known.ts";
import { type Ledger, streamKey } from "../state/ledger.ts";
import type { AskedAccount } from "./describe-accounts.ts";

/** Each answer has a whole message. */
const concurrency = 16;

/**
 * Compares streams that may have lost messages with the ledger, by the times of their messages. Publishers may have
 * used the lost sequences again, so the counters do not show it. `asked`: the accounts by their names. Never throws.
 */
export async function checkStreams(
  probe: Probe,
  ledger: Ledger,
  asked: ReadonlyMap<Known<string>, AskedAccount>,
): Promise<Probe> {
  const memory = new Map(ledger.streams.map((known) => [streamKey(known.account, known.name), known]));
  const checks = new Map<ObservedStream, Known<StreamCheck>>();
  await inParallel(allStreams(probe), concurrency, async (seen) => {
    const known = memory.get(streamKey(seen.account, seen.name));
    const account = asked.get(seen.account);
    const mark = known && markToCheck(ledger, known, seen, probe);
    if (!mark || !account) return;
    const info = account.view.streams.get(seen.name)?.info;
    const check = info?.cluster?.leader ? await checkStream(account.api, info, mark) : noAnswer;
    if (check) checks.set(seen, check);
  });
  if (checks.size === 0) return probe;
  const checked = (seen: ObservedStream): ObservedStream => {
    const check = checks.get(seen);
    return check ? { ...seen, check } : seen;
  };
  return { ...probe, accounts: probe.accounts.map((one) => ({ ...one, streams: one.streams.map(checked) })) };
}

const noAnswer = { unseen: "no-answer" } as const;

/** Undefined: this user cannot read the messages, so another attempt would not help. */
async function checkStream(api: JetStreamApi, info: StreamInfo, mark: Mark): Promise<Known<StreamCheck> | undefined> {
  try {
    const keptSeq = await lastStoredBy(api, info, Date.parse(mark.time ?? ""), mark.seq);
    const next = keptSeq < mark.seq && (await findMessage(api, info, { seq: keptSeq + 1, next_by_subj: ">" }));
    const isReused = next && reusesSequence(mark, next.seq, next.timeMs);
    const reused = isReused ? { seq: next.seq, time: new Date(next.timeMs).toISOString() } : null;
    return { seq: mark.seq, keptSeq, reused };
  } catch (error) {
    return isRelightError(error, "PERMISSION_DENIED", "SNAPSHOT_UNSUPPORTED") ? undefined : noAnswer;
  }
}
