import { createHash } from "node:crypto";
import type { ServerMark } from "../../jetstream/connected-as.ts";
import type { ProcessMark } from "../../system/process-mark.ts";
import { dayMs } from "../../time/duration.ts";
import type { StreamLine } from "./stream-line.ts";

/** What the words of a command mean, by a name such as "at". "latest" and "2h" move on. RFC 3339. */
export type Times = Readonly<Record<string, string | undefined>>;

/** Where a run restores to: one account of a server, or a whole site. */
export interface RunTarget {
  readonly server?: ServerMark | undefined;
  /** Null: the server did not say. */
  readonly account?: string | null | undefined;
  /** See `siteOf`. */
  readonly site?: readonly string[] | undefined;
}

/** What is written before a run changes anything. */
export interface RunHead extends RunTarget {
  /** When the first try began; RFC 3339. */
  readonly since: string;
  readonly times: Times;
  /** The id of the repository that it restores from. */
  readonly repository?: string | undefined;
  /** `host` identifies the machine. */
  readonly process?: ProcessMark | undefined;
}

/** A run that has not ended. */
export interface StoredRun {
  readonly head: RunHead;
  /** Oldest first. */
  readonly lines: readonly StreamLine[];
  /** Afterwards no run finds it. Throws the errors of its place. */
  remove(): Promise<void>;
}

/** Takes the lines of a run. */
export interface LineWriter {
  /** How many coming streams should be noted with one that begins, because a write is slow. */
  readonly ahead: number;
  /** Resolves when the lines would outlast a kill. Throws the errors of its place. */
  write(lines: readonly StreamLine[]): Promise<void>;
  /** For lines that a kill may lose. */
  add(lines: readonly StreamLine[]): void;
}

/** The record of this process. Disposing it writes what is left, and never throws. */
export interface OpenRun extends LineWriter, Pick<StoredRun, "remove">, AsyncDisposable {}

/** Where the records of runs lie. A key tells one restore from others. Both methods throw the errors of the place. */
export interface RunPlace {
  find(key: string): Promise<readonly StoredRun[]>;
  /** Either key finds it later. */
  create(keys: readonly [string, string], head: RunHead, lines: readonly StreamLine[]): Promise<OpenRun>;
}

/** After this time without a write, the same command means a new restore. */
export const validMs = dayMs;

export const hashOf = (key: string): string => createHash("sha256").update(key).digest("hex");
