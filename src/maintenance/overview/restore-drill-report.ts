/** One stream of a drill. */
export interface DrilledStream extends StreamComparison {
  readonly account: string;
  /** The moment that the backup shows; RFC 3339. */
  readonly takenAt: string;
  /** From the repository into the server. */
  readonly restoreSeconds: number;
}

/** The result of a drill, as the repository keeps it. */
export interface RestoreDrillReport {
  /** Every message and every consumer came back. */
  readonly passed: boolean;
  /** What was asked for: "latest", or a part of a snapshot's id. */
  readonly snapshot: string;
  readonly serverVersion: string;
  readonly streams: readonly DrilledStream[];
  /** Only with `--all-accounts`, or if a shard has never made a backup. */
  readonly site?: DrilledSite | undefined;
  readonly seconds: {
    /** Until the server ran. */
    readonly start: number;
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
    }
  /** Something that takes time, such as a download of the server. */
  | { readonly kind: "preparing"; readonly text: string }
  /** `servers` is only present in a drill of the whole site. */
  | { readonly kind: "started"; readonly version: string; readonly servers?: number }
  | {
      readonly kind: "restored";
      readonly stream: string;
      readonly messages: number;
      readonly seconds: number;
    }
  | { readonly kind: "restarted"; readonly seconds: number }
  | { readonly kind: "compared"; readonly comparison: StreamComparison };

/** The kind of its reports. */
export const restoreDrill = "drill-restore";

export interface StreamComparison {
  readonly stream: string;
  readonly messages: number;
  readonly consumers: number;
  /** Differences, for a person. Empty if there are none. */
  readonly differences: readonly string[];
  /** Expected effects that a person should know. */
  readonly notes: readonly string[];
}
