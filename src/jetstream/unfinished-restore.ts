import { ignoring } from "../errors.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { StreamConfig, StreamInfo } from "./api-types.ts";
import { isHeld } from "./held-consumer.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import { holderOf } from "./name-holder.ts";
import { leftoverText } from "./restore-leftovers.ts";
import { isStreamLocked } from "./stream-lock.ts";
import { onRefusedPublish } from "./wire/wire.ts";

/** A stream that bears the mark of a restore that has not ended. */
export interface UnfinishedRestore {
  /** The stream with the mark. */
  readonly name: string;
  /** The stream that was to be restored. */
  readonly of: string;
  /** `blocked`: it takes no messages. `half-made`: it is incomplete. `origin`: it is a temporary stream. */
  readonly kind: "blocked" | "half-made" | "origin";
  /** `unknown`: this user may not ask whether the restore is alive. */
  readonly run: "killed" | "running" | "unknown";
}

/** `held`: the stream is open, but some of its consumers refuse pulls. */
export type Unfinished = UnfinishedRestore | (Omit<UnfinishedRestore, "kind"> & { readonly kind: "held" });

function markOf(config: StreamConfig): Omit<UnfinishedRestore, "run"> | undefined {
  const { stage, leftover } = holderOf({ config });
  return stage ? { name: config.name, of: config.name, kind: "blocked" } : leftover;
}

/**
 * Decides for every view whether a restore has left this stream unfinished, and whether that restore is alive. `api`:
 * that of the stream's account, if there is a user of it. For a stream without a mark it sends no request. Never throws.
 */
export async function unfinishedRestore(
  api: JetStreamApi | undefined,
  config: StreamConfig,
): Promise<UnfinishedRestore | undefined> {
  const mark = markOf(config);
  if (mark === undefined || api === undefined) return mark && { ...mark, run: "unknown" };
  const run = await restoreRun(api, mark.of);
  if (run !== "killed") return { ...mark, run };
  try {
    // The restore may have ended well since the configuration was read.
    const now = await api.streamInfo(config.name).catch(ignoring("STREAM_NOT_FOUND"));
    const still = now && markOf(now.config);
    return still && { ...still, run };
  } catch {
    return { ...mark, run: "unknown" };
  }
}

/** Like {@link unfinishedRestore}, but it also asks for held consumers. Never throws. */
export async function unfinishedWithConsumers(
  api: JetStreamApi,
  { config, state }: StreamInfo,
): Promise<Unfinished | undefined> {
  const { name } = config;
  if (markOf(config) || state.consumer_count === 0) return await unfinishedRestore(api, config);
  const hasHeld = async (): Promise<boolean | undefined> =>
    (await api.consumers(name).catch(ignoring()))?.consumers.some((one) => isHeld(one.config));
  if (!(await hasHeld())) return undefined;
  const run = await restoreRun(api, name);
  // The restore may have ended well meanwhile.
  return run === "killed" && (await hasHeld()) === false ? undefined : { name, of: name, kind: "held", run };
}

/** Whether the stream's applications wait until the restore is finished. */
export const keepsWaiting = ({ kind }: Unfinished): boolean => kind === "blocked" || kind === "held";

/** {@link unfinishedRestore} for many streams. */
export async function unfinishedRestores(
  api: JetStreamApi,
  streams: readonly { readonly config: StreamConfig }[],
): Promise<readonly UnfinishedRestore[]> {
  const marked = streams.filter(({ config }) => markOf(config));
  return (await Promise.all(marked.map(({ config }) => unfinishedRestore(api, config)))).flatMap((one) => one ?? []);
}

/** Whether a restore of this stream is alive. `killed` only means that none is. Never throws. */
export async function restoreRun(api: JetStreamApi, stream: string): Promise<UnfinishedRestore["run"]> {
  let isRefused = false;
  const listening = onRefusedPublish(api.connection, (subject) => {
    isRefused ||= subject.endsWith(".relight-turn");
  });
  try {
    // A busy process may miss one question.
    if ((await isStreamLocked(api, stream)) || (!isRefused && (await isStreamLocked(api, stream)))) return "running";
    return isRefused ? "unknown" : "killed";
  } catch {
    return "unknown";
  } finally {
    listening.stop();
  }
}

const causes: Readonly<Record<UnfinishedRestore["run"], string>> = {
  killed: " because a restore was interrupted",
  running: " while a restore is in progress",
  unknown: " because a restore was interrupted or is still running",
};

/** Says what is the matter with the stream. For a leftover, it ends with what to do. Pure. */
export function unfinishedText({ name, of, kind, run }: Unfinished): string {
  if (kind === "blocked") return `the stream rejects publishes${causes[run]}`;
  if (kind === "held") return `the stream's consumers are not receiving messages${causes[run]}`;
  return run === "running" ? "the stream is in use by a running restore" : leftoverText({ name, of, kind });
}

export const finishAdvice =
  "Rerun the interrupted command. If it was a merge from a repository, you can also finish it with";

/** How to finish the restore of a blocked stream. The server does not know its backup. `stream` may name its account. */
export const finishHint = (stream: string): string => `${finishAdvice}: ${shellCommand`relight undo ${stream}`}`;
