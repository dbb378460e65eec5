/** One stream of a drill. */
export interface DrilledStream extends StreamComparison {
  readonly account: string;
  /** When the stream's record was stored; RFC 3339. Later backups of an unchanged stream reuse it. */
  readonly takenAt: string;
  /** The time of the backup that was restored, or the point in time; RFC 3339. Releases up to 1.4.0 did not record it. */
  readonly backedUpAt?: string | undefined;
  /** The age of that backup when the drill began. */
  readonly backupAgeSeconds?: number | undefined;
  /** From the repository into the server, as measured. With `partial`, this and `messages` are of the restored part. */
  readonly restoreSeconds: number;
  /** Set if the stream did not fit, so that only its newest part was restored. */
  readonly partial?: DrilledPart | undefined;
}

/** What a drill did with a stream that did not fit. */
export interface DrilledPart {
  /** Restored, and compared with the backup. */
  readonly restored: DrilledMessages;
  /** Only read from the repository, and verified. */
  readonly read: DrilledMessages;
  /** For a restore of the whole stream: the time of the part, scaled up. */
  readonly estimatedSeconds: number;
}

export interface DrilledMessages {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly messages: number;
  /** As a server counts them. */
  readonly bytes: number;
}

/** The result of a drill, as the repository keeps it. */
export interface RestoreDrillReport {
  /** Every restored message and every consumer came back, and no message that was only read is damaged. */
  readonly passed: boolean;
  /** The selected streams all belong to other shards, so the drill has neither passed nor failed. It is not stored. */
  readonly isSkipped?: true | undefined;
  /** What was asked for: "latest", or a part of a snapshot's id. */
  readonly snapshot: string;
  readonly serverVersion: string;
  readonly streams: readonly DrilledStream[];
  /** Only with `--all-accounts`, or if a shard has never made a backup. */
  readonly site?: DrilledSite | undefined;
  readonly seconds: {
    /** Until the server ran. */
    readonly start: number;
    /** For the messages that were only read. Absent if all were restored. */
    readonly read?: number;
    readonly restore: number;
    /** From the kill until the server had recovered. */
    readonly restart: number;
    readonly compare: number;
    readonly total: number;
  };
}

/** What a drill of the whole site has shown besides the streams. */
export interface DrilledSite {
  /** The accounts that were put into an empty resolver. */
  readonly accounts: number;
  /** What went wrong that is not about one stream. Each fails the drill. */
  readonly differences: readonly string[];
  /** What a real restore needs, and the drill has not tried. */
  readonly unproven: readonly string[];
}

/** What happens in a drill. */
export type RestoreDrillEvent =
  | {
      readonly kind: "planned";
      readonly streams: number;
      readonly messages: number;
      /** The most disk space that it takes. */
      readonly bytes: number;
      readonly directory: string;
      /** How many empty servers are used one after another, so that the streams fit. */
      readonly rounds: number;
    }
  /** Something that takes time, such as a download of the server. */
  | { readonly kind: "preparing"; readonly text: string }
  /** `servers` is only present in a drill of the whole site. */
  | { readonly kind: "started"; readonly version: string; readonly servers?: number }
  | {
      /** `read`: the older messages of a stream that does not fit were verified. */
      readonly kind: "restored" | "read";
      readonly stream: string;
      readonly messages: number;
      readonly seconds: number;
    }
  | { readonly kind: "restarted"; readonly seconds: number }
  | { readonly kind: "compared"; readonly comparison: StreamComparison };

export { restoreDrill } from "../../repository/reports/reports.ts";

export interface StreamComparison {
  readonly stream: string;
  readonly messages: number;
  readonly consumers: number;
  /** Differences, for a person. Empty if there are none. */
  readonly differences: readonly string[];
  /** Expected effects that a person should know. */
  readonly notes: readonly string[];
}

/** The verdict of every kind of drill. `ofSite`: the differences that are not about one stream. Pure. */
export const hasPassed = (streams: readonly StreamComparison[], ofSite: readonly string[] = []): boolean =>
  streams.length > 0 && ofSite.length === 0 && streams.every(({ differences }) => differences.length === 0);

/** The verdict of a stored report. Releases up to 1.4.0 stored a drill of no stream as passed. Pure. */
export const storedVerdict = ({ passed, streams }: RestoreDrillReport): boolean => passed && streams.length > 0;
