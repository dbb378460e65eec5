import type { RestoredOrigins } from "../send/restored-origins.ts";

/** A stream that was backed up for safety and then deleted. */
export interface ReplacedStream {
  readonly directory: string;
  /** RFC 3339. */
  readonly created: string | undefined;
  /** The new stream is complete: removes the note. */
  remove(): Promise<void>;
  /** Restores the original stream. Returns the error to throw, which also says whether that worked. */
  putBack(error: unknown, origins: RestoredOrigins): Promise<unknown>;
}
