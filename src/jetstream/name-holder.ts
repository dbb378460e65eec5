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
  /** A restore is creating it under a name that was free, or was killed at that. */
  | "creating"
  /** A restore by messages, or one that adds replicas, has not ended. */
  | "incomplete"
  /** A restore of another stream has made it for itself. */
  | "temporary";

/** What has a stream's name now. */
export interface Holder {
  readonly kind: HolderKind;
  /** Set if its subjects are set aside. An incomplete stream can be blocked or closed too. */
  readonly stage?: AsideStage | undefined;
  /** Tells which restore is creating it. */
  readonly mark?: string | undefined;
  /** Set if it is `incomplete` or `temporary`. */
  readonly leftover?: RestoreLeftover | undefined;
  /** No publisher and no origin can have reached it, so it has nothing that a backup lacks. */
  readonly hasOnlyBackup: boolean;
}

/** The one place that reads the marks which restores leave on streams. `seen`: what the server has answered. Pure. */
export function holderOf(seen: Pick<StreamInfo, "config"> | "silent" | "stub" | undefined): Holder {
  if (typeof seen !== "object") return { kind: seen ?? "nobody", hasOnlyBackup: false };
  const { config } = seen;
  const stage = asideStage(config);
  const mark = creationMark(config);
  const leftover = restoreLeftover(config);
  const marks = { stage, mark, hasOnlyBackup: stage === "restored" && !config.sources?.length };
  if (leftover) return { ...marks, leftover, kind: leftover.kind === "origin" ? "temporary" : "incomplete" };
  if (mark !== undefined) return { ...marks, kind: "creating" };
  return { ...marks, kind: stage === "restored" ? "closed" : (stage ?? "open") };
}

/** Whether a restore has made the stream and has not filled it, so that nobody wants its messages. Pure. */
export const isUnfilled = ({ kind }: Holder): boolean => kind === "incomplete" || kind === "temporary";

/** Whether a restore has made the stream, and has not handed it over to its publishers. Pure. */
export const isUnopened = (holder: Holder): boolean => holder.stage === "restored" || isUnfilled(holder);

type Configured = readonly { readonly config: StreamConfig }[];

/** Cache: each list is searched once, and not for each of thousands of streams. */
const leftovers = new WeakMap<Configured, readonly RestoreLeftover[]>();

/** Returns the leftovers that belong to one stream. The list must not change afterwards. */
export function leftoversOf(streams: Configured, stream: string): readonly RestoreLeftover[] {
  const all = leftovers.get(streams) ?? streams.flatMap((one) => holderOf(one).leftover ?? []);
  leftovers.set(streams, all);
  return all.filter(({ of, kind }) => of === (kind === "origin" ? stemOf(stream) : stream));
}
