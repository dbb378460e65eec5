import type { ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import { archiveFacts } from "../../formats/directory/archive-facts.ts";
import {
  type Manifest,
  type ManifestConsumer,
  type ManifestFile,
  manifestVersion,
} from "../../formats/directory/manifest.ts";
import type { EditReport } from "../../formats/edit/archive-edit.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";

export interface EditedManifestInput {
  readonly tool: string;
  readonly source: { readonly stream: string; readonly manifest: Manifest | undefined };
  readonly config: StreamConfig;
  /** Creation time of the stream, if known: a v2 archive does not have it. */
  readonly created: string | undefined;
  readonly state: { readonly [key: string]: unknown };
  readonly archive: ManifestFile;
  readonly backupJson: ManifestFile;
  /** The verification report of the new archive. */
  readonly report: ArchiveReport;
  readonly edit: EditReport;
  readonly obfuscated: boolean;
  readonly notes: readonly string[];
  readonly times: Manifest["times"];
}

/** Builds the manifest of an edited backup: its content, its source, and the checks that passed. Pure. */
export function editedManifest(input: EditedManifestInput): Manifest {
  const { source, config, report, edit, times } = input;
  const { manifest } = source;
  const created = report.stream?.created ?? input.created;
  return {
    relight: manifestVersion,
    tool: input.tool,
    stream: config.name,
    // An obfuscated backup must not reveal its origin.
    created,
    server: input.obfuscated ? undefined : manifest?.server,
    archive: { ...input.archive, format: report.format },
    files: [input.archive, input.backupJson],
    config,
    state: input.state,
    content: archiveFacts(report),
    consumers: report.consumers.map(({ name, config: consumer, state }): ManifestConsumer => {
      const none = { consumer: 0, stream: 0 };
      const delivered = state?.delivered ?? none;
      const floor = state?.ackFloor ?? none;
      return {
        name,
        config: consumer,
        delivered: { consumer_seq: delivered.consumer, stream_seq: delivered.stream },
        ack_floor: { consumer_seq: floor.consumer, stream_seq: floor.stream },
        num_ack_pending: state?.pending.length ?? 0,
        num_redelivered: state?.redelivered.length ?? 0,
        archived: "exact",
      };
    }),
    times,
    attempts: 1,
    verified: {
      at: times.finished,
      checks: [
        "all source checksums verified",
        "archive read back from disk and fully decoded",
        `message count matches (${report.live.messages})`,
      ],
    },
    moved: [],
    notes: input.notes,
    edit: {
      source: input.obfuscated ? config.name : source.stream,
      source_messages: edit.sourceMessages,
      dropped: edit.dropped,
      dropped_consumers: input.obfuscated ? [] : edit.droppedConsumers,
      dropped_pending: edit.droppedPending,
      obfuscated: input.obfuscated,
    },
  };
}
