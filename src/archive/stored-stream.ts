import type { Manifest } from "../formats/directory/manifest.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";

/** One stream's backup on disk. It is not verified yet. */
export interface StoredStream {
  readonly stream: string;
  /** The path that the user passed, or the directory in it. */
  readonly path: string;
  readonly archive: string;
  readonly archiveBytes: number;
  /**
   * `s2`: a snapshot. `tgz`: a gzip tar of the older CLI, with the configuration inside. `store`: a copy of a server's
   * directory for the stream, which is then the `archive`.
   */
  readonly container: "s2" | "tgz" | "store";
  /** Undefined for a `tgz` until it is opened, and for a single archive; a v1 archive has it inside. */
  readonly config: StreamConfig | undefined;
  readonly manifest: Manifest | undefined;
  /** The state of the stream from `backup.json`. */
  readonly state?: { readonly [key: string]: unknown };
  /**
   * This is the readable part of a damaged archive. The user knows what is lost, so missing messages are accepted.
   */
  readonly salvaged?: boolean;
  /** Creation time (RFC 3339), if neither the archive nor a manifest has it. */
  readonly created?: string | undefined;
}
