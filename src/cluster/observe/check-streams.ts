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

/** Kept low, because each response contains a whole message. */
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
  const ledgerEntries = new Map(ledger.streams.map((entry) => [streamKey(entry.account, entry.name), entry]));
  const checks = new Map<ObservedStream, Known<StreamCheck>>();
  await inParallel(allStreams(probe), concurrency, async (stream) => {
    const entry = ledgerEntries.get(streamKey(stream.account, stream.name));
    const account = asked.get(stream.account);
    const mark = entry && markToCheck(ledger, entry, stream, probe);
    if (!mark || !account) return;
    const info = account.view.streams.get(stream.name)?.info;
    const check = info?.cluster?.leader ? await checkStream(account.api, info, mark) : noAnswer;
    if (check) checks.set(stream, check);
  });
  if (checks.size === 0) return probe;
  const withCheck = (stream: ObservedStream): ObservedStream => {
    const check = checks.get(stream);
    return check ? { ...stream, check } : stream;
  };
  return {
    ...probe,
    accounts: probe.accounts.map((account) => ({ ...account, streams: account.streams.map(withCheck) })),
  };
}

const noAnswer = { unseen: "no-answer" } as const;

/**
 * Finds the last message that survives from before `mark`, the stream's recorded end, and checks whether the next one
 * reuses a recorded sequence. Undefined: this user cannot read messages, so a retry would not help.
 */
async function checkStream(api: JetStreamApi, info: StreamInfo, mark: Mark): Promise<Known<StreamCheck> | undefined> {
  try {
    const keptSeq = await lastStoredBy(api, info, Date.parse(mark.time ?? ""), mark.seq);
    if (keptSeq >= mark.seq) return { seq: mark.seq, keptSeq, reused: null };
    const next = await findMessage(api, info, { seq: keptSeq + 1, next_by_subj: ">" });
    const isReused = next && reusesSequence(mark, next.seq, next.timeMs);
    const reused = isReused ? { seq: next.seq, time: new Date(next.timeMs).toISOString() } : null;
    return { seq: mark.seq, keptSeq, reused };
  } catch (error) {
    return isRelightError(error, "PERMISSION_DENIED", "SNAPSHOT_UNSUPPORTED") ? undefined : noAnswer;
  }
}
