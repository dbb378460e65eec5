import { asRelightError } from "../errors.ts";
import { attemptsKind, nextAttempts } from "../maintenance/overview/drill-attempts.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import { partialText } from "../maintenance/overview/partial-drills.ts";
import { countText, shortNameList } from "../text/text.ts";
import { partOfShard } from "./due-work.ts";
import type { EventDetails, JobContext } from "./job-context.ts";
import { elapsedMs, sharedStreamDetails } from "./log-details.ts";
import type { UpkeepContext } from "./maintenance-jobs.ts";

type DrillContext = UpkeepContext & Pick<JobContext, "view" | "report">;

/** Restores streams into a server of its own, and writes down what came back. */
export async function drill(context: DrillContext, streams: readonly string[]): Promise<boolean> {
  let isGood = true;
  await inPartsIfNeeded(streams, async (some) => {
    const { text, ...details } = await drillTogether(context, some);
    context.report("drill", text, undefined, details);
    isGood &&= !details.failed;
  });
  return isGood;
}

/** A damaged or oversized stream must not block the drills of other streams, so its error is thrown last. */
export async function inPartsIfNeeded(
  streams: readonly string[],
  work: (some: readonly string[]) => Promise<void>,
): Promise<void> {
  try {
    await work(streams);
  } catch (error) {
    const { code } = asRelightError(error);
    if (
      streams.length < 2 ||
      !["FILE_SYSTEM", "REPOSITORY_DAMAGED", "OBJECT_MISSING", "OBJECT_ARCHIVED"].includes(code)
    )
      throw error;
    const half = Math.ceil(streams.length / 2);
    const [first] = await Promise.allSettled([inPartsIfNeeded(streams.slice(0, half), work)]);
    await inPartsIfNeeded(streams.slice(half), work);
    if (first.status === "rejected") throw first.reason;
  }
}

async function drillTogether(
  { repository, settings, view, tool, signal, report }: DrillContext,
  streams: readonly string[],
): Promise<EventDetails & { readonly text: string }> {
  const startedAt = view.clock.monotonic();
  const { drillRestore } = await import("../drill/restore/drill-restore.ts");
  const drilled = await drillRestore(repository, {
    snapshot: "latest",
    streams,
    tool,
    signal,
    liftMaxAge: settings.drillLiftsMaxAge,
    maxBytes: settings.drillBytes,
    // A drill may get this process killed. The next agent must not begin the same one at once.
    beforeStart: async () => {
      await view.refresh({ force: true });
      const at = (await repository.store.now()).toISOString();
      const attempts = nextAttempts(partOfShard(view, settings.shard).facts, streams, at);
      await reportOf(repository, attemptsKind(settings.shard), { attempts });
    },
    onEvent: (event) => event.kind === "preparing" && report("drill", event.text),
  });
  const failed = drilled.streams.filter(({ differences }) => differences.length > 0);
  const names = shortNameList(failed.map(({ stream }) => stream));
  const restored = `restored ${countText(streams.length, "stream")} in ${Math.ceil(drilled.seconds.restore)} s`;
  return {
    text:
      failed.length > 0
        ? `drill failed: ${restored}, but found differences in ${names}`
        : drillPassedText(restored, drilled.streams),
    ...sharedStreamDetails(drilled.streams),
    durationMs: elapsedMs(view.clock, startedAt),
    failed: failed.length > 0,
  };
}

export function drillPassedText(restored: string, streams: Parameters<typeof partialText>[0]): string {
  const partial = partialText(streams);
  return `drill passed: ${restored}${partial === undefined ? "" : `; ${partial}`}`;
}
