import type { StreamConfig, StreamInfo } from "./api-types.ts";
import { type RestoreLeftover, restoreLeftover, stemOf } from "./restore-leftovers.ts";
import { type AsideStage, asideStage, creationMark } from "./set-aside-config.ts";

export type HolderKind =
  /** The name is free. */
  | "nobody"
  /** The account lists a stream of that name, which does not answer. */
  | "silent"
  /** A cluster has assigned the name, and no server has the stream. */
  | "stub"
  /** An ordinary stream, which takes messages. */
  | "open"
  /** A swap has blocked its publishers, and has not deleted it yet. */
  | "blocked"
  /** A swap has restored it, and has not opened it yet. */
  | "closed"
  /** A restore is creating it under a free name, or was interrupted while doing so. */
  | "creating"
  /** A restore that republishes messages or adds replicas has not finished. */
  | "incomplete"
  /** A helper stream of the restore of another stream. */
  | "temporary";

/**
 * What currently occupies a stream's name. A restore leaves markers in the subjects and the description of the streams
 * that it works on, so that any host can recognise unfinished work after a crash.
 */
export interface Holder {
  readonly kind: HolderKind;
  /**
   * Set if its subjects are renamed to keep publishers out: `blocked` before a swap deletes it, `restored` from its
   * restore until it is opened.
   */
  readonly stage?: AsideStage | undefined;
  /** Identifies the restore that is creating the stream. */
  readonly mark?: string | undefined;
  /** Set if it is `incomplete` or `temporary`. */
  readonly leftover?: RestoreLeftover | undefined;
  /** No publisher and no origin can have reached it, so it has nothing that a backup lacks. */
  readonly hasOnlyBackup: boolean;
}

/** Classifies a name from the server's response. No other code interprets the markers. Pure. */
export function holderOf(response: Pick<StreamInfo, "config"> | "silent" | "stub" | undefined): Holder {
  if (typeof response !== "object") return { kind: response ?? "nobody", hasOnlyBackup: false };
  const { config } = response;
  const stage = asideStage(config);
  const mark = creationMark(config);
  const leftover = restoreLeftover(config);
  const markers = { stage, mark, hasOnlyBackup: stage === "restored" && !config.sources?.length };
  // A leftover and a stream that is being created can also have a stage, so the stage decides last.
  if (leftover) return { ...markers, leftover, kind: leftover.kind === "origin" ? "temporary" : "incomplete" };
  if (mark !== undefined) return { ...markers, kind: "creating" };
  if (stage === "restored") return { ...markers, kind: "closed" };
  return { ...markers, kind: stage === "blocked" ? "blocked" : "open" };
}

/** Whether the stream is an incomplete or temporary product of a restore, whose messages are disposable. Pure. */
export const isUnfilled = ({ kind }: Holder): boolean => kind === "incomplete" || kind === "temporary";

/** Whether a restore has created the stream and not yet opened it to publishers. Pure. */
export const isUnopened = (holder: Holder): boolean => holder.stage === "restored" || isUnfilled(holder);

type Configured = readonly { readonly config: StreamConfig }[];

/** Caches the leftovers of each list, to avoid a quadratic search over thousands of streams. */
const leftovers = new WeakMap<Configured, readonly RestoreLeftover[]>();

/** Returns the leftovers that belong to one stream. The list must not change afterwards. */
export function leftoversOf(streams: Configured, stream: string): readonly RestoreLeftover[] {
  const all = leftovers.get(streams) ?? streams.flatMap((info) => holderOf(info).leftover ?? []);
  leftovers.set(streams, all);
  // A temporary stream (kind `origin`) has space for only the beginning of its owner's name: the stem.
  return all.filter(({ of, kind }) => of === (kind === "origin" ? stemOf(stream) : stream));
}
