import { countText } from "../../text/text.ts";
import { Kernels } from "../kernels/kernels.ts";
import type { SequenceRanges } from "../sequence-ranges.ts";
import { type ArchiveProblem, type ArchiveReport, checkConsumers, type InspectOptions } from "./archive-report.ts";
import type { EntryBatch } from "./archive-sink.ts";
import { ArchiveWalk } from "./archive-walk.ts";
import { fewOfEach } from "./few-of-each.ts";
import { judgeV1, type Verdict } from "./judge-v1.ts";
import { LiveRecords } from "./live-records.ts";
import { V1Evidence } from "./v1-evidence.ts";
import { judgeV2, V2Evidence } from "./v2-evidence.ts";

export type {
  ArchivedConsumer,
  ArchiveProblem,
  ArchiveReport,
  InspectOptions,
  LiveMessages,
  ProblemCode,
} from "./archive-report.ts";

/** Receives messages while the archive is inspected. */
export interface MessagesMeanwhile {
  /** v1: the messages to pass on, as far as is known before the archive says which are live. */
  readonly live: SequenceRanges;
  /** During the call the sink may change and drop rows. */
  messages(batch: EntryBatch): void;
}

/**
 * Decodes an archive of either format completely while it arrives, verifies every checksum, and reports the content.
 *
 * Memory stays flat: it keeps one window of decoded bytes, and the live sequences as ranges.
 */
export class ArchiveInspector {
  readonly #walk: ArchiveWalk;
  readonly #options: InspectOptions;
  #v1: V1Evidence | undefined;
  #v2: V2Evidence | undefined;

  /** `kernels`: for this inspector only. */
  constructor(options: InspectOptions = {}, kernels = Kernels.create(), meanwhile?: MessagesMeanwhile) {
    this.#options = options;
    const sinks = {
      v1: () => {
        this.#v1 = new V1Evidence(options);
        return meanwhile ? new LiveRecords(kernels, meanwhile.live, meanwhile, this.#v1) : this.#v1;
      },
      v2: () => {
        this.#v2 = new V2Evidence(options, meanwhile && ((batch) => meanwhile.messages(batch)));
        return this.#v2;
      },
    };
    this.#walk = new ArchiveWalk(sinks, kernels, options);
  }

  get encodedBytes(): number {
    return this.#walk.encodedBytes;
  }

  get decodedBytes(): number {
    return this.#walk.decodedBytes;
  }

  /** See {@link ArchiveWalk.complete}. */
  get complete(): boolean {
    return this.#walk.complete;
  }

  /** Number of messages so far, for progress. In a v1 archive deleted messages count too. */
  get messages(): number {
    return this.#v1?.stored.count ?? this.#v2?.live.count ?? 0;
  }

  /**
   * Takes the next compressed bytes, cut anywhere. Throws ARCHIVE_DAMAGED as soon as damage is certain (context:
   * `entry`, `offset` in the decoded and `encodedOffset` in the compressed bytes), and SNAPSHOT_INCOMPLETE if the
   * server left its error in the archive.
   */
  push(bytes: Uint8Array): void {
    this.#walk.push(bytes);
  }

  /** See {@link ArchiveWalk.pushInSteps}. */
  pushInSteps(bytes: Uint8Array): Iterable<void> {
    return this.#walk.pushInSteps(bytes);
  }

  /** Ends the input. Throws ARCHIVE_DAMAGED if the archive is not complete. */
  end(): ArchiveReport {
    this.#walk.end();
    const verdict = this.#verdict();
    const { encodedBytes, decodedBytes } = this;
    const problems = fewOfEach([
      ...verdict.problems,
      ...checkConsumers(verdict.consumers, verdict.lastSequence),
      ...this.#wrongName(verdict),
      ...this.#skipped(verdict),
    ]);
    return { encodedBytes, decodedBytes, ...verdict, problems };
  }

  #verdict(): Verdict {
    if (this.#v2) return judgeV2(this.#v2);
    this.#v1 ??= new V1Evidence(this.#options);
    this.#v1.finish();
    return judgeV1(this.#v1, this.#options.reasons);
  }

  #wrongName({ stream }: Verdict): ArchiveProblem[] {
    const { streamName: wanted } = this.#options;
    if (wanted === undefined || stream === undefined || stream.name === wanted) return [];
    const message = `the archive contains stream "${stream.name}", but expected "${wanted}"`;
    return [{ code: "stream-name", severity: "fatal", entry: "meta.inf", message }];
  }

  /**
   * In v1 other checks find a lost block of data. In v2 it can be exactly one message, and only the count reveals it.
   */
  #skipped({ format, problems }: Verdict): ArchiveProblem[] {
    const count = this.#walk.skippedChunks;
    if (count === 0) return [];
    const lost = format === "v2" && problems.some(({ code }) => code === "counts-differ");
    const message = `skipped ${countText(count, "compressed chunk")} of a type that nats-server does not write`;
    return [{ code: "skipped-chunks", severity: lost ? "fatal" : "note", message, count }];
  }
}
