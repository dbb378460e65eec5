import type { EntryBatch } from "../../../formats/archive/archive-sink.ts";
import { messagesOf } from "../../../formats/message-batches.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { SequenceSetBuilder } from "../../../formats/sequence-set-builder.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../../jetstream/limit-of.ts";
import { interimNames } from "../../../jetstream/restore-leftovers.ts";
import type { Session } from "../../../jetstream/session.ts";
import type { Repository } from "../../../repository/repository.ts";
import { type Appended, listOriginals, type OriginalRun } from "../../../repository/restores/appended.ts";
import { type RestoreRecord, readRestores } from "../../../repository/restores/restore-records.ts";
import { type History, readOnly } from "../../../source/merge/history.ts";
import { drain } from "../../../source/read-edited.ts";
import type { Context } from "../../../system/context.ts";
import type { RestoreTarget } from "../../plan/restore-plan.ts";
import { targetStreams } from "../../plan/target-streams.ts";
import { findCopiedOriginal, type Original } from "./appended-message.ts";
import { type FoundReceipts, readReceipts } from "./receipts.ts";

/** What is known of the appends to one stream. */
export interface KnownAppends {
  /** What a queue has got. Its consumers may have taken them since. */
  readonly originals: readonly OriginalRun[];
  /** Set while no repository has the record of an append. */
  readonly receipts: FoundReceipts | undefined;
}

/** Finds the appends of earlier runs, in the repository's records and in the receipts on the server. */
export class EarlierAppends {
  readonly #session: Session;
  readonly #repository: Repository | undefined;
  #target: RestoreTarget | undefined;
  #records: Promise<ReadonlyMap<string, readonly RestoreRecord[]>> | undefined;

  readonly #againIfGone: boolean;

  /** `againIfGone`: a person wants back what a finished append has given a queue, if the queue no longer has it. */
  constructor(session: Session, repository: Repository | undefined, target: RestoreTarget, againIfGone = false) {
    this.#againIfGone = againIfGone;
    this.#session = session;
    this.#repository = repository;
    this.#target = target;
  }

  /** Call it if another process may have appended since the job began. */
  forget(): void {
    this.#target = undefined;
    this.#records = undefined;
  }

  /** Throws what reading a stream and the repository throw. */
  async of(context: Context, { config, created }: StreamInfo): Promise<KnownAppends> {
    const name = interimNames.receipts(config.name);
    const target = this.#target;
    const mayExist = !target || targetStreams(target).byName.has(name) || target.missing.includes(name);
    // Receipts are removed after their record is written, so they are read first.
    const receipts = mayExist ? await readReceipts(context, this.#session, config.name) : undefined;
    this.#records ??= this.#read();
    let got: Appended[] = [];
    for (const { appended = [], action, after } of (await this.#records).get(config.name) ?? []) {
      got.push(...appended);
      // A swap keeps what the stream had, but a cluster gives it a new creation time.
      if (action === "merge") got = got.map((one) => ({ ...one, created: after.created }));
    }
    got = [...(this.#againIfGone ? [] : got), ...(receipts?.appended ?? [])];
    const isQueue = removesAcknowledged(config);
    const own = got.filter((one) => isQueue && Date.parse(one.created) === Date.parse(created));
    return { originals: listOriginals(own), receipts };
  }

  async #read(): Promise<ReadonlyMap<string, readonly RestoreRecord[]>> {
    return Map.groupBy(this.#repository ? await readRestores(this.#repository) : [], ({ stream }) => stream);
  }
}

interface Run {
  readonly first: Original;
  readonly last: Original;
  /** The sequences of the history's messages that were stored between the two. */
  readonly sequences: SequenceRanges;
  /** How many of its messages the history has as appended copies. */
  copies: number;
  /** The history has the run's last message, or its copy. */
  hasLast: boolean;
}

/**
 * The messages among `lacking` that an append has given to a queue. Its workers may have finished them, so the queue no
 * longer shows that. Throws what reading throws.
 */
export async function findAppendedJobs(
  { signal }: Context,
  originals: readonly OriginalRun[],
  older: History,
  lacking: SequenceRanges,
): Promise<SequenceRanges> {
  if (originals.length === 0 || lacking.count === 0) return new SequenceRanges();
  const runs = originals.map(
    ([first, last, firstTime, lastTime]): Run => ({
      first: { sequence: first, time: BigInt(firstTime) },
      last: { sequence: last, time: BigInt(lastTime) },
      sequences: new SequenceRanges(),
      copies: 0,
      hasLast: false,
    }),
  );
  const byLastTime = Map.groupBy(runs, ({ last }) => last.time);
  const take = (batch: EntryBatch): void => {
    for (const job of messagesOf(batch)) {
      findRun(job, runs)?.sequences.append(job.sequence);
      // A merge of several backups has a job's appended copy in its place.
      const original = findCopiedOriginal(job.headers);
      const copiedRun = original && findRun(original, runs);
      if (copiedRun) copiedRun.copies++;
      for (const { time } of original ? [job, original] : [job])
        for (const run of byLastTime.get(time) ?? []) run.hasLast = true;
    }
  };
  await drain(readOnly(older.source, older.sequences, take, { signal }));
  const appended = new SequenceSetBuilder();
  for (const { sequences } of runs.filter(isOfSameBranch))
    for (const [first, last] of sequences)
      for (let sequence = first; sequence <= last; sequence++) appended.add(sequence);
  return appended.build().intersection(lacking);
}

/**
 * A run names only its ends. If it spans a rollback, the jobs that the rollback has taken lie between them too, although
 * no append has had them. Their backup lacks the run's last job, and a merge of both branches has too many or renumbered jobs.
 * In doubt, a job runs again.
 */
function isOfSameBranch({ first, last, sequences, copies, hasLast }: Run): boolean {
  const surplus = sequences.count + copies - (last.sequence - first.sequence + 1);
  if (!hasLast || surplus > 0) return false;
  const keepsNumbers = sequences.first >= first.sequence && sequences.last <= last.sequence;
  return keepsNumbers || surplus === 0;
}

const isBefore = (one: Original, other: Original): boolean =>
  one.time < other.time || (one.time === other.time && one.sequence < other.sequence);

/** The runs are in their order. */
function findRun(job: Original, runs: readonly Run[]): Run | undefined {
  let low = 0;
  let high = runs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(job, runs[middle]?.first ?? job)) high = middle;
    else low = middle + 1;
  }
  const run = runs[low - 1];
  return run && !isBefore(run.last, job) ? run : undefined;
}
