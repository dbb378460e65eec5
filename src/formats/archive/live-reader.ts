import { RelightError } from "../../errors.ts";
import { countText } from "../../text/text.ts";
import { Kernels } from "../kernels/kernels.ts";
import { parseRfc3339 } from "../rfc3339.ts";
import type { SequenceRanges } from "../sequence-ranges.ts";
import type { LiveSink, V1Sink, V2Sink } from "./archive-sink.ts";
import { ArchiveWalk } from "./archive-walk.ts";
import { LiveRecords } from "./live-records.ts";

/**
 * Reads the live messages of an archive of either format while its bytes arrive, in the same form. In a v1 archive the
 * live messages are known only at its end, so it must be inspected first. In a v2 archive all are live.
 *
 * Throws ARCHIVE_DAMAGED, and INTERNAL for a v1 archive without `live`.
 */
export class LiveReader {
  readonly #walk: ArchiveWalk;
  readonly #sink: LiveSink;
  readonly #kernels: Kernels;
  readonly #live: SequenceRanges | undefined;
  readonly #evidence: V1Sink | undefined;
  #records: LiveRecords | undefined;
  /** v2 only. */
  #lastTime = 0n;

  /**
   * `live`: from an inspection or a forecast. `evidence`: receives everything in a v1 archive, so that a forecast can
   * be checked afterwards. `kernels`: shared by the walk and the sink; the walk changes their HighwayHash key.
   */
  constructor(
    { live, evidence }: { readonly live?: SequenceRanges | undefined; readonly evidence?: V1Sink | undefined },
    sink: LiveSink,
    kernels = Kernels.create(),
  ) {
    this.#sink = sink;
    this.#evidence = evidence;
    this.#kernels = kernels;
    this.#live = live;
    this.#walk = new ArchiveWalk({ v1: () => this.#v1(), v2: () => this.#v2() }, kernels, {
      readConsumers: sink.consumer !== undefined || evidence !== undefined,
    });
  }

  /** Undefined until eight bytes are decoded. */
  get format(): "v1" | "v2" | undefined {
    return this.#walk.format;
  }

  /** Like {@link ArchiveWalk.skippedChunks}. */
  get skippedChunks(): number {
    return this.#walk.skippedChunks;
  }

  get decodedBytes(): number {
    return this.#walk.decodedBytes;
  }

  /** Time of the last sequence, live or not, as far as the archive has it, in nanoseconds since 1970. */
  get lastTime(): bigint {
    return this.#records?.lastTime ?? this.#lastTime;
  }

  /** Takes the next compressed bytes, cut anywhere, and does not keep them. */
  push(bytes: Uint8Array): void {
    this.#walk.push(bytes);
  }

  /** See {@link ArchiveWalk.pushInSteps}. */
  pushInSteps(bytes: Uint8Array): Iterable<void> {
    return this.#walk.pushInSteps(bytes);
  }

  /** Ends the input. */
  end(): void {
    this.#walk.end();
  }

  #v1(): V1Sink {
    if (!this.#live) throw new RelightError("INTERNAL", "a v1 archive must be inspected before its messages are read");
    this.#records = new LiveRecords(this.#kernels, this.#live, this.#sink, this.#evidence);
    return this.#records;
  }

  #v2(): V2Sink {
    return {
      state: (state) => {
        this.#lastTime = parseRfc3339(state.last_ts) ?? 0n;
        this.#sink.state?.(state);
      },
      consumer: (consumer) => this.#sink.consumer?.(consumer),
      messages: (batch) => this.#sink.messages(batch),
      problem: () => {},
    };
  }
}

/**
 * Throws ARCHIVE_DAMAGED if a complete v2 archive has fewer messages than it announces and also has skippable chunks.
 * Servers never write such chunks, so a damaged byte has turned a chunk of messages into one.
 */
export function refuseHidden(
  { format, skippedChunks }: Pick<LiveReader, "format" | "skippedChunks">,
  announced: number,
  found: number,
): void {
  if (format !== "v2" || skippedChunks === 0 || found >= announced) return;
  throw new RelightError(
    "ARCHIVE_DAMAGED",
    `the archive is missing ${countText(announced - found, "message")} and contains ${countText(skippedChunks, "chunk")} of unknown type`,
  );
}
