import { countText, groupDigits } from "../../text/text.ts";
import { RowFlag } from "../kernels/kernels.ts";
import type { StreamStateJson } from "../natsarc/natsarc-json.ts";
import { SequenceRanges } from "../sequence-ranges.ts";
import { AgeCount } from "./age-count.ts";
import type { ArchivedConsumer, ArchiveProblem, InspectOptions } from "./archive-report.ts";
import type { EntryBatch, V2Sink } from "./archive-sink.ts";
import type { Verdict } from "./judge-v1.ts";
import { LargestMessage } from "./largest-message.ts";

/** Collects what a v2 archive holds: every message in it is live. */
export class V2Evidence implements V2Sink {
  readonly ages: AgeCount;
  readonly largest = new LargestMessage();
  readonly consumers: ArchivedConsumer[] = [];
  readonly problems: ArchiveProblem[] = [];
  readonly live = new SequenceRanges();
  bytes = 0;
  firstTime: bigint | undefined;
  lastTime: bigint | undefined;
  streamState: StreamStateJson | undefined;

  readonly #pass: ((batch: EntryBatch) => void) | undefined;

  /** `pass`: receives the messages, too. */
  constructor(options: InspectOptions, pass?: (batch: EntryBatch) => void) {
    this.ages = new AgeCount(options);
    this.#pass = pass;
  }

  state(state: StreamStateJson): void {
    this.streamState = state;
  }

  consumer(consumer: ArchivedConsumer): void {
    this.consumers.push(consumer);
  }

  problem(problem: ArchiveProblem): void {
    this.problems.push(problem);
  }

  messages(batch: EntryBatch): void {
    const { rows, count } = batch;
    const { sequence, flags, nameLength, headerLength, payloadLength, timestamp } = rows;
    let runFirst = sequence[0] as number;
    let last = runFirst - 1;
    let seen = 0;
    for (let row = 0; row < count; row++) {
      const next = sequence[row] as number;
      const headers = headerLength[row] as number;
      seen |= flags[row] as number;
      this.bytes += 30 + (nameLength[row] as number) + headers + (payloadLength[row] as number) + (headers > 0 ? 4 : 0);
      this.largest.add(next, headers + (payloadLength[row] as number));
      if (next !== last + 1) {
        this.live.appendRun(runFirst, last);
        runFirst = next;
      }
      last = next;
    }
    this.live.appendRun(runFirst, last);
    this.firstTime ??= timestamp[0];
    this.lastTime = timestamp[count - 1];
    if (this.ages.needsAll || (seen & RowFlag.ttl) !== 0) this.#age(batch);
    this.#pass?.(batch);
  }

  #age({ rows, count, kernels }: EntryBatch): void {
    const { sequence, timestamp, flags, offset, nameLength, headerLength } = rows;
    for (let row = 0; row < count; row++) {
      const flag = flags[row] as number;
      if (!this.ages.needsAll && (flag & RowFlag.ttl) === 0) continue;
      this.ages.add(sequence[row] as number, timestamp[row] as bigint, flag, () => {
        const at = (offset[row] as number) + (nameLength[row] as number);
        return kernels.bytes.subarray(at, at + (headerLength[row] as number));
      });
    }
  }
}

/** Summarises a v2 archive and compares its content with its `state.json`. Pure. docs/design/v2.md has the rules. */
export function judgeV2(evidence: V2Evidence): Verdict {
  const { live, streamState: state, ages } = evidence;
  const lastSequence = Math.max(live.last, state?.last_seq ?? 0);
  return {
    format: "v2",
    live: {
      messages: live.count,
      firstSequence: live.first,
      lastSequence: live.last,
      bytes: evidence.bytes,
      firstTime: evidence.firstTime,
      lastTime: evidence.lastTime,
      ranges: live,
    },
    lastSequence,
    lastSequenceBefore210: lastSequence,
    records: { total: live.count, erased: 0, tombstones: 0, deletedByIndex: 0 },
    index: "none",
    indexMatches: false,
    state,
    consumers: evidence.consumers,
    expired: ages.expired.count,
    ttlMessages: ages.withTtl.count,
    ...evidence.largest.among(live),
    problems: [...evidence.problems, ...(state ? compare(evidence, state) : [])],
    resurrects: 0,
    liveWithoutIndexDiffers: false,
  };
}

function* compare({ live }: V2Evidence, state: StreamStateJson): Iterable<ArchiveProblem> {
  const { messages, first_seq: first, last_seq: last } = state;
  const entry = "state.json";
  if (contradicts(state)) {
    const message = `state.json is inconsistent: ${messages} messages in sequences ${first} to ${last}`;
    yield { code: "contradictory-state", severity: "fatal", entry, message };
  }
  if (live.count > 0 && live.first < first) {
    const message = `the archive cannot be restored: its first message (sequence ${live.first}) precedes the stream's first sequence (${first})`;
    yield { code: "outside-state", severity: "fatal", message, first: live.first, last: live.first };
  }
  if (live.count > 0 && live.last > last) {
    const count = live.count - live.countUpTo(last);
    const message = `the archive includes ${countText(count, "message")} published during the snapshot (after sequence ${last})`;
    yield { code: "outside-state", severity: "note", message, first: last + 1, last: live.last, count };
  }
  if (live.count !== messages) {
    const message = `the stream changed during the snapshot: state.json lists ${countText(messages, "message")}, but the archive contains ${groupDigits(live.count)}`;
    yield { code: "counts-differ", severity: "note", entry, message, count: live.count };
  }
}

/** The checks that a 2.15.1 server makes before a restore. Source: server/stream_backup.go. */
function contradicts({ messages, first_seq: first, last_seq: last }: StreamStateJson): boolean {
  if (first === 0) return last !== 0 || messages !== 0;
  if (first > last) return first !== last + 1 || messages !== 0;
  return messages > last - first + 1;
}
