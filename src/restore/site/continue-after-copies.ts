import type { StreamSource } from "../../jetstream/api-types.ts";
import { originInHeaders, sourceKey } from "../../jetstream/copies/source-positions.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { highestCopiedOfEach, lastCopied } from "../../source/merge/copied-again.ts";
import { openHistory } from "../../source/merge/history.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import type { Link, SiteStream, SiteStreamsOptions } from "./site-streams.ts";

/** The clocks of servers and stores may differ by so much. */
const skewMs = 5 * 60_000;

/**
 * Streams are backed up one after another, so a copy's backup may have seen more of an origin than the origin's has. The
 * copy would skip new messages that got those sequences. So these origins continue after them. Throws CANCELLED.
 */
export async function continueAfterCopies(
  origins: readonly SiteStream[],
  { sourceOf, signal }: Pick<SiteStreamsOptions, "sourceOf" | "signal">,
): Promise<void> {
  const read = new Map<SiteStream, Promise<ReadonlyMap<string, number> | undefined>>();
  const seenBy = async ({ copy, source }: Link, origin: SiteStream): Promise<number> => {
    if (!copy.backup) return 0;
    const { config, lastSequence, lastTime } = copy.backup;
    if (config.mirror) return lastSequence === Number(source.opt_start_seq ?? 0) - 1 ? 0 : lastSequence;
    const { entry, until } = origin.states[0] as StreamState;
    if (!(Date.parse(lastTime ?? "") + skewMs > (until?.getTime() ?? Date.parse(entry.takenAt)))) return 0;
    const reading =
      read.get(copy) ??
      openHistory(sourceOf(copy.states[0] as StreamState), signal)
        .then((history) => highestCopiedOfEach(history, signal))
        // A damaged backup is reported when its own stream is restored.
        .catch(ignoreUnlessCancelled);
    read.set(copy, reading);
    return (await reading)?.get(originInHeaders(source)) ?? 0;
  };
  await inParallel(origins, 2, async (origin) => {
    if (!origin.backup || origin.backup.config.mirror) return;
    // A mirror has the sequences of its origin, so its copies count too.
    const links = new Set(origin.copies.filter(({ isCertain }) => isCertain));
    for (const link of links) {
      if (link.copy.backup?.config.mirror) for (const next of link.copy.copies) if (next.isCertain) links.add(next);
      const seen = await seenBy(link, origin);
      if (seen > (origin.ahead?.seen ?? origin.backup.lastSequence)) origin.ahead = { copy: link.copy.name, seen };
    }
    const continuesAfter = origin.ahead?.seen;
    if (continuesAfter)
      origin.states = origin.states.map((state, at) => (at === 0 ? { ...state, continuesAfter } : state));
  });
}

/**
 * From 2.15 on, a source starts again if its origin has a new creation time, and only a stream on disk can be told
 * otherwise. So the sources of these streams in memory get an `opt_start_seq` to start at. Throws CANCELLED.
 */
export async function startAfterCopied(
  inMemory: readonly SiteStream[],
  { sourceOf, signal }: Pick<SiteStreamsOptions, "sourceOf" | "signal">,
): Promise<void> {
  await inParallel(inMemory, 2, async (copy) => {
    const [state, ...later] = copy.states as [StreamState];
    if (!copy.backup?.config.sources?.length || later.length > 0) return;
    const last = await openHistory(sourceOf(state), signal)
      .then((history) => lastCopied(history, signal))
      .catch(ignoreUnlessCancelled);
    const withStart = (source: StreamSource): StreamSource => {
      const seen = last?.get(sourceKey(source));
      // The position of a durable consumer is restored with the origin, and its source allows no opt_start_seq.
      const isSet = seen !== undefined && !source.consumer && copy.origins.some((link) => link.source === source);
      return isSet ? { ...source, opt_start_seq: seen + 1 } : source;
    };
    const { config } = copy.backup;
    copy.states = [{ ...state, config: { ...config, sources: (config.sources ?? []).map(withStart) } }];
  });
}
