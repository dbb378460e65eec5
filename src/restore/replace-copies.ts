import type { Session } from "../jetstream/session.ts";
import { executeRestore } from "./execute-restore.ts";
import type { PendingRestores } from "./pending/pending-restores.ts";
import type { PreparedRestore } from "./plan/prepare-restore.ts";
import type { RestoreTarget } from "./plan/restore-plan.ts";
import { originNames } from "./plan/schedule.ts";
import { type ReplacedStream, replaceStream } from "./replace/replace-stream.ts";
import type { SafetyBackupOptions } from "./replace/safety-backup.ts";

export interface ReplaceCopiesOptions extends SafetyBackupOptions {
  readonly pending: PendingRestores;
  readonly verify: (item: PreparedRestore) => Promise<PreparedRestore>;
  /** Called if a stream could not be replaced; it is unchanged. */
  readonly onFailure: (item: PreparedRestore, error: unknown) => void;
}

/**
 * If both a stream and its origin are replaced, backs up and deletes the copy before its origin is touched. Otherwise
 * it may copy everything from the new origin again, and its limits would then delete messages that only it has.
 * `ordered`: origins first. Returns the replaced streams by name. After a cancellation, it stops at the first failure.
 */
export async function replaceCopies(
  session: Session,
  ordered: readonly PreparedRestore[],
  { streams }: RestoreTarget,
  { onFailure, verify, ...options }: ReplaceCopiesOptions,
): Promise<Map<string, ReplacedStream>> {
  const replacing = new Map(
    ordered.filter(({ plan }) => plan.action === "replace").map((one) => [one.plan.stream, one]),
  );
  const lives = new Map(streams.map(({ config }) => [config.name, config]));
  const replaced = new Map<string, ReplacedStream>();
  // An origin that fails its verification is not touched. Its own turn reports that.
  const willReplace = async (name: string): Promise<boolean> => {
    const origin = replacing.get(name);
    return origin !== undefined && (await verify(origin).catch(() => undefined))?.plan.action === "replace";
  };
  for (const [stream, item] of [...replacing].reverse()) {
    const live = lives.get(stream);
    let isNeeded = false;
    for (const name of live ? originNames(live) : []) isNeeded ||= await willReplace(name);
    if (!isNeeded) continue;
    try {
      const verified = await verify(item);
      if (verified.plan.action !== "replace") continue;
      replaced.set(stream, await replaceStream(session, verified, { ...options, restore: executeRestore }));
    } catch (error) {
      onFailure(item, error);
      if (options.signal?.aborted) break;
    }
  }
  return replaced;
}
