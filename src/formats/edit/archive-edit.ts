import type { ArchivedConsumer } from "../archive/archive-report.ts";
import type { V1Sink } from "../archive/archive-sink.ts";
import type { DropCounts } from "../directory/manifest.ts";
import type { OpenJson } from "../filestore/meta-inf.ts";
import type { SequenceRanges } from "../sequence-ranges.ts";
import type { SubjectMap } from "../subjects/subject-map.ts";
import type { MessageSelection } from "./message-filter.ts";
import type { NewestOptions } from "./newest-per-subject.ts";
import type { Obfuscator } from "./obfuscator.ts";

/** Changes to a consumer's configuration: new values for fields, or null to remove them. */
export interface ConsumerChange {
  readonly name: string;
  readonly fields: Readonly<Record<string, unknown>>;
  /** Its state counts one delivery, so that no server starts it by its deliver policy again. */
  readonly keepsStart?: true | undefined;
  /** Written without `mem_storage`, so that a server reads its position from a v1 archive. */
  readonly isSentOnDisk?: true | undefined;
  /** Written with the deliver policy `by_start_sequence`, and the first sequence that it still needs. */
  readonly startsAtFloor?: true | undefined;
}

/** An edit of an archive's content. An empty edit keeps everything. */
export interface ArchiveEdit {
  readonly select?: MessageSelection | undefined;
  /** Of the messages that `select` keeps, keep only the newest of each subject. */
  readonly newest?: NewestOptions | undefined;
  readonly subjects?: SubjectMap | undefined;
  readonly obfuscate?: Obfuscator | undefined;
  /** Renumber the messages from 1. */
  readonly renumber?: boolean | undefined;
  /** Default true. */
  readonly consumers?: boolean | undefined;
  readonly leaveOutConsumers?: readonly { readonly name: string; readonly reason: string }[];
  /** Consumers that the source lacks, or has without a state. They are edited like its own. */
  readonly addConsumers?: readonly ArchivedConsumer[] | undefined;
  readonly changeConsumers?: readonly ConsumerChange[] | undefined;
}

/** The archive that an edit produces. */
export interface EditTarget {
  readonly format: "v1" | "v2";
  /** Configuration of the new stream. Its name is part of the checksums of a v1 archive. */
  readonly config: OpenJson & { readonly name: string };
  /** RFC 3339. It is stored in a v1 archive. */
  readonly created: string;
  /** False stores S2 blocks uncompressed. Default true. */
  readonly compress?: boolean | undefined;
  /** v1: store the last sequence of an empty stream as nats-server 2.9 does. */
  readonly emptyAsIn29?: boolean | undefined;
  /** v1: add an index, for servers from 2.10 on. Default false. */
  readonly index?: boolean | undefined;
  /** v1: origins that were restored with the stream, and their last sequences, for servers from 2.15 on. */
  readonly restoredOrigins?: Readonly<Record<string, number>> | undefined;
}

/** What is already known about the source: from an earlier pass, an outline or a manifest. */
export interface EditSource {
  /** v1: receives everything in the archive. */
  readonly evidence?: V1Sink | undefined;
  /** v1: the live messages and consumers from an inspection, as a v1 archive has them in another order. */
  readonly live?: SequenceRanges | undefined;
  readonly consumers?: readonly ArchivedConsumer[] | undefined;
  /** The stream's last sequence, if it is higher than the archive says. */
  readonly lastSequence?: number | undefined;
  /** v1: the expected size of the live messages, if known. This is only a forecast: the result is counted again. */
  readonly content?: ContentNumbers | undefined;
}

/** Number, size, sequences and times of a stream's messages. Times are nanoseconds since 1970. */
export interface ContentNumbers {
  readonly messages: number;
  /** As a file store counts them. */
  readonly bytes: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly firstTime: bigint | undefined;
  readonly lastTime: bigint | undefined;
}

/** The result of an edit. Times are nanoseconds since 1970; sequences are the result's own. */
export interface EditReport {
  readonly sourceMessages: number;
  readonly messages: number;
  /** As a file store counts them. */
  readonly bytes: number;
  readonly firstSequence: number;
  /** Sequence of the last message; 0 if none is kept. */
  readonly lastMessage: number;
  /** The stream's last sequence, which can be higher than its last message's. */
  readonly lastSequence: number;
  readonly firstTime: bigint | undefined;
  readonly lastTime: bigint | undefined;
  readonly dropped: DropCounts;
  /** Markers of deleted keys that a header or payload filter dropped. Their keys exist again. */
  readonly markersDropped: number;
  readonly consumers: readonly string[];
  readonly droppedConsumers: readonly { readonly name: string; readonly reason: string }[];
  /** Pending acknowledgements whose messages are gone. */
  readonly droppedPending: number;
  /** Consumers that were beyond the end of the result, with the last sequence that was delivered to them. */
  readonly setBack: readonly { readonly name: string; readonly from: number }[];
}
