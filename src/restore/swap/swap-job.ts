import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StreamLock } from "../../jetstream/stream-lock.ts";
import type { ExecutedRestore, executeRestore } from "../send/execute-restore.ts";
import type { SendBackupOptions } from "../send/send-backup.ts";
import type { prepareRollback } from "./rollback.ts";
import { toStreamMark } from "./stream-mark.ts";
import { type OfKind, type Planned, type Saved, type SwapFact, savedStreams } from "./swap-facts.ts";
import type { SwapOrder, TakenStream } from "./swap-order.ts";
import type { SwapSafety } from "./swap-safety.ts";

/** What the swaps of one job share. */
export interface SwapJob extends SwapSafety {
  readonly session: Session;
  /** Undefined for a stream that the job has not locked. */
  readonly lock?: StreamLock | undefined;
  readonly sending?: Pick<SendBackupOptions, "connections" | "restored" | "chunkSize" | "inFlight"> | undefined;
  /** By stream: the temporary stream with which a killed swap still holds its name. */
  readonly placeholders?: ReadonlyMap<string, string> | undefined;
  /** Defaults to the real functions. Tests replace them to run a swap without archives. */
  readonly archives?: SwapArchives | undefined;
}

/** Follows the period in which a swap keeps publishers out. Each method can be called repeatedly, and none throws. */
export interface BlockListener {
  beforeBlock(info: StreamInfo): Promise<void>;
  /** A blocked stream has stored every message that it accepted by now. The server may also have refused the block. */
  afterBlock(): void;
  /** The last chance to read the blocked stream. */
  beforeDeletion(info: StreamInfo): Promise<void>;
  beforeOpen(): void;
}

/** The operations of a swap that read or send an archive. */
export interface SwapArchives {
  readonly executeRestore: typeof executeRestore;
  readonly prepareRollback: typeof prepareRollback;
}

/** The facts of a swap on a server, with what its steps and its result need. */
export type ServerFact =
  | (Planned & { readonly order: SwapOrder })
  | (OfKind<SwapFact, "blocked"> & { readonly info: StreamInfo; readonly at: number })
  | (Saved & { readonly taken: TakenStream | undefined })
  /** `consumers`: as they were just before the deletion of `taken`. */
  | (OfKind<SwapFact, "deleting"> & {
      readonly taken?: TakenStream | undefined;
      readonly consumers: readonly ConsumerInfo[];
    })
  | (OfKind<SwapFact, "restored"> & { readonly done: ExecutedRestore })
  | (OfKind<SwapFact, "setback" | "gave-up"> & { readonly error: unknown })
  | OfKind<SwapFact, "news">;

export function plannedFact(order: SwapOrder): ServerFact {
  const { work, keeps, isContinued, holdsUpTo, live, content } = order;
  const newestMs = Date.parse(content?.lastTime ?? "") || 0;
  const wasClosed = keeps && holderOf(live).hasOnlyBackup;
  return {
    kind: "planned",
    order,
    wasClosed,
    work,
    keeps,
    isContinued,
    holdsUpTo,
    newestMs,
    live: live && toStreamMark(live),
  };
}

/** The streams that have had the name since the plan, oldest first. */
export const takenStreams = (facts: readonly ServerFact[]): TakenStream[] =>
  savedStreams(facts).flatMap(({ taken }) => taken ?? []);
