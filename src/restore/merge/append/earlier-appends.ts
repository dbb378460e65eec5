import type { EntryBatch } from "../../../formats/archive/archive-sink.ts";
import { messagesOf } from "../../../formats/message-batches.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../../jetstream/limit-of.ts";
import { interimNames } from "../../../jetstream/restore-leftovers.ts";
import type { Session } from "../../../jetstream/session.ts";
import type { Repository } from "../../../repository/repository.ts";
import { type Appended, joinAppended, type OriginalRun } from "../../../repository/restores/appended.ts";
import { type RestoreRecord, readRestores } from "../../../repository/restores/restore-records.ts";
import { type History, readOnly } from "../../../source/merge/history.ts";
import { shifted } from "../../../source/merge/shifts.ts";
import { drain } from "../../../source/read-edited.ts";
import type { Context } from "../../../system/context.ts";
import type { RestoreTarget } from "../../plan/restore-plan.ts";
import { targetStreams } from "../../plan/target-streams.ts";
import { type Original, parseOriginalHeaders } from "./appended-message.ts";
import { type FoundReceipts, readReceipts } from "./receipts.ts";

/** What is known of the appends to one stream. */
export interface KnownAppends {
  /** Where the live stream may have appended messages. Undefined: anywhere after the backup. */
  readonly spans: SequenceRanges | undefined;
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
    let spans = new SequenceRanges();
    let got: Appended[] = [];
    const add = (all: readonly Appended[] = []): void => {
      for (const { at } of all) spans = spans.union(SequenceRanges.from(at));
      got.push(...all);
    };
    for (const { appended, action, renumbered, after } of (await this.#records).get(config.name) ?? []) {
      add(appended);
      // A swap keeps what the stream had. It may move the sequences, and a cluster gives it a new creation time.
      if (renumbered) spans = spans.union(shifted(spans, renumbered.by));
      if (action === "merge") got = got.map((one) => ({ ...one, created: after.created }));
    }
    if (this.#againIfGone) got = [];
    add(receipts?.appended);
    const isQueue = removesAcknowledged(config);
    const own = got.filter((one) => isQueue && Date.parse(one.created) === Date.parse(created));
    const originals = joinAppended(own.map((one) => ({ ...one, created }))).flatMap((one) => one.originals);
    return { spans: this.#repository || receipts || isQueue ? spans : undefined, originals, receipts };
  }

  /**
   * Whether an append to a stream is recorded, which may be missing now. `origin`: where the backups are from. Another
   * site, or a history that was set aside, has records of its own. Throws the repository's errors.
   */
  async isRecorded(stream: string, origin?: Repository): Promise<boolean> {
    this.#records ??= this.#read();
    const foreign = origin && origin !== origin.target ? await readRestores(origin) : [];
    const records = [...((await this.#records).get(stream) ?? []), ...foreign.filter((one) => one.stream === stream)];
    return records.some(({ appended = [] }) => appended.length > 0);
  }

  async #read(): Promise<ReadonlyMap<string, readonly RestoreRecord[]>> {
    return Map.groupBy(this.#repository ? await readRestores(this.#repository) : [], ({ stream }) => stream);
  }
}

interface Lacking {
  readonly older: History;
  /** The messages of `older` that the live stream lacks under their sequences. */
  readonly lacking: SequenceRanges;
  readonly live: History;
  /** The first sequence of the live stream that the backup cannot have. */
  readonly fork: number;
}

/** Those of the lacking messages that are back already, under other sequences. Throws what reading throws. */
export async function findAppended(
  { signal }: Context,
  { spans, originals }: KnownAppends,
  { older, lacking, live, fork }: Lacking,
): Promise<SequenceRanges> {
  const found = new SequenceRanges();
  if (lacking.count === 0) return found;
  const copies = new Map<bigint, number[]>();
  const noteCopies = (batch: EntryBatch): void => {
    for (const { headers } of messagesOf(batch)) {
      const original = parseOriginalHeaders(headers);
      if (original) copies.set(original.time, [...(copies.get(original.time) ?? []), original.sequence]);
    }
  };
  const places = spans ? live.sequences.intersection(spans) : live.sequences.above(fork - 1);
  // Reading takes all from the first sequence to the last, and appends may be far apart.
  for (const [first, last] of spans ?? [[places.first, places.last] as const]) {
    await drain(readOnly(live.source, places.above(first - 1).upTo(last), noteCopies, { signal }));
  }
  // A later backup may have the copies, which then come back themselves.
  if (spans?.count) await drain(readOnly(older.source, lacking.intersection(spans), noteCopies, { signal }));
  if (copies.size + originals.length === 0) return found;

  const times = originals.map(([first, last, firstTime, lastTime]) => ({
    first: { sequence: first, time: BigInt(firstTime) },
    last: { sequence: last, time: BigInt(lastTime) },
  }));
  const sharing: Original[] = [];
  // Few messages share a time. If all of those were appended, their sequences may have moved since.
  const settle = (): void => {
    const known = copies.get(sharing[0]?.time ?? 0n) ?? [];
    for (const one of sharing) {
      if (known.length >= sharing.length || known.includes(one.sequence) || isInRun(one, times))
        found.append(one.sequence);
    }
    sharing.length = 0;
  };
  const take = ({ rows, count }: EntryBatch): void => {
    for (let row = 0; row < count; row++) {
      const one = { sequence: rows.sequence[row] as number, time: rows.timestamp[row] as bigint };
      if (sharing[0]?.time !== one.time) settle();
      sharing.push(one);
    }
  };
  // Read the originals of all copies too. Otherwise a copy of one message would count for another with the same time.
  await drain(readOnly(older.source, lacking.union(originalsOf(copies, older)), take, { signal }));
  settle();
  return found.intersection(lacking);
}

/** The messages of the backup that the appended copies name as their originals. */
function originalsOf(copies: ReadonlyMap<bigint, readonly number[]>, older: History): SequenceRanges {
  const originals = new SequenceRanges();
  for (const sequence of Float64Array.from([...copies.values()].flat()).sort()) {
    if (Number.isSafeInteger(sequence) && sequence > originals.last) originals.append(sequence);
  }
  return originals.intersection(older.sequences);
}

const isBefore = (one: Original, other: Original): boolean =>
  one.time < other.time || (one.time === other.time && one.sequence < other.sequence);

/** The runs are in their order. */
function isInRun(one: Original, runs: readonly { readonly first: Original; readonly last: Original }[]): boolean {
  let low = 0;
  let high = runs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(one, runs[middle]?.first ?? one)) high = middle;
    else low = middle + 1;
  }
  const run = runs[low - 1];
  return run !== undefined && !isBefore(run.last, one);
}
