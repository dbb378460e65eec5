import { clockOf, type EventContext } from "../../system/context.ts";
import { countText } from "../../text/text.ts";
import type { Findings } from "./fault.ts";
import type { StreamRestoreEvent } from "./restore-plan.ts";
import type { WorkerWatch } from "./worker-watch.ts";

export interface WatchedStream {
  readonly stream: string;
  readonly watch: WorkerWatch;
}

const progressEveryMs = 30_000;

/** Reports what the watches wait for, and returns their findings in the same order. Never throws. */
export async function awaitWatches(
  context: EventContext<StreamRestoreEvent>,
  watched: readonly WatchedStream[],
): Promise<Findings[]> {
  const { signal, onEvent } = context;
  const stop = (): void => {
    for (const { watch } of watched) watch.stop();
  };
  if (signal?.aborted) stop();
  signal?.addEventListener("abort", stop);
  const findings = Promise.all(watched.map(({ watch }) => watch.findings));
  for (const { stream, watch } of watched) {
    const text = await watch.waitsFor();
    if (text) onEvent?.({ kind: "notice", stream, text, ...(watch.status && { status: watch.status }) });
  }
  const ended = new AbortController();
  void findings.then(() => ended.abort());
  while (watched.some(({ watch }) => watch.progress?.())) {
    await clockOf(context).sleep(progressEveryMs, ended.signal);
    const [first, ...others] = watched.filter(({ watch }) => watch.progress?.());
    const more = others.length > 0 ? ` (and ${countText(others.length, "more stream")})` : "";
    if (first) onEvent?.({ kind: "notice", stream: first.stream, text: `${first.watch.progress?.()}${more}` });
  }
  return await findings.finally(() => signal?.removeEventListener("abort", stop));
}
