import { runWatched, type WatchedRun } from "../kills/run-watched.ts";
import { startRelight } from "../relight-process.ts";

/** The request at which a command is killed. That is the one that opens the stream, if it comes first. */
export interface KillPoint {
  /** The step from which requests are counted. `write`: the first key. */
  readonly after: keyof typeof steps;
  /** Matches the subject and payload of the request that begins the step, in place of the usual one. */
  readonly begins?: RegExp;
  readonly requests: number;
  /** Whether the server still gets that request. */
  readonly isSent: boolean;
}

const steps = {
  start: /^/,
  block: /^\$JS\.API\.STREAM\.UPDATE\..*_RELIGHT\.BLOCKED/s,
  delete: /^\$JS\.API\.STREAM\.DELETE\.(?!\S*_relight_)/,
  // The temporary stream that holds the subjects has `no_ack`, and comes before the deletion.
  restore: /^\$JS\.API\.STREAM\.(?:RESTORE|CREATE)\.(?!.*"no_ack":true).*_RELIGHT\.(?:RESTORED|ORIGIN|\w{22})/s,
  scale: /^\$JS\.API\.STREAM\.UPDATE\..*_RELIGHT\.RESTORED/s,
  open: /^\$JS\.API\.STREAM\.UPDATE\.(?!.*_RELIGHT\.)/s,
  append: /Relight-Original-Sequence/,
  write: /^\$KV\./,
} as const;

/** Runs a command, and ends it with SIGKILL at one of its requests. */
export function runUntil(
  point: KillPoint,
  { home, words, port }: { readonly home: string; readonly words: readonly string[]; readonly port: number },
  urlOf = (port: number): string => `nats://127.0.0.1:${port}`,
): Promise<WatchedRun> {
  let left: number | undefined;
  // Until then an update only tests a permission.
  let isRestoring = false;
  return runWatched(
    port,
    (proxy) => startRelight(home, [...words, "--server", urlOf(proxy)]),
    ({ text }) => {
      isRestoring ||= steps.restore.test(text);
      if (point.after !== "open" && (point.begins ?? steps[point.after]).test(text)) left ??= point.requests;
      const isReached = (left !== undefined && left-- === 0) || (isRestoring && steps.open.test(text));
      if (isReached) return point.isSent ? "after" : "before";
      return undefined;
    },
  );
}
