import type { Session } from "../jetstream/session.ts";
import { executeRestore } from "./execute-restore.ts";
import type { DebtNotes } from "./pending/debt-notes.ts";
import type { PreparedRestore } from "./plan/prepare-restore.ts";
import type { StreamRestoreEvent } from "./plan/restore-events.ts";
import { originNames } from "./plan/restore-order.ts";
import type { RestoreTarget } from "./plan/restore-plan.ts";
import { replaceStream } from "./replace/replace-stream.ts";
import type { ReplacedStream } from "./replace/replaced-stream.ts";
import type { SafetyPlace } from "./replace/safety-place.ts";

export interface ReplaceCopiesOptions {
  readonly safety: SafetyPlace;
  readonly tool: string;
  readonly debts: DebtNotes;
  readonly signal?: AbortSignal | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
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
  { onFailure, ...options }: ReplaceCopiesOptions,
): Promise<Map<string, ReplacedStream>> {
  const replacing = new Set(ordered.filter(({ plan }) => plan.action === "replace").map(({ plan }) => plan.stream));
  const replaced = new Map<string, ReplacedStream>();
  for (const item of [...ordered].reverse()) {
    const { stream } = item.plan;
    const live = streams.find(({ config }) => config.name === stream);
    if (!live || !replacing.has(stream) || !originNames(live.config).some((name) => replacing.has(name))) continue;
    try {
      replaced.set(stream, await replaceStream(session, item, { ...options, restore: executeRestore }));
    } catch (error) {
      onFailure(item, error);
      if (options.signal?.aborted) break;
    }
  }
  return replaced;
}
