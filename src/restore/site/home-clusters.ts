import type { Session } from "../../jetstream/session.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { SiteRun } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

/**
 * A super-cluster puts a stream without a placement into the cluster of its client. So all of them would end up where
 * Relight is connected. This gives each one the cluster that it was in, until {@link unpin}. Throws the store's errors.
 */
export async function pinToHomeClusters(run: SiteRun, streams: readonly SiteStream[]): Promise<void> {
  const { repository, continues } = run.options;
  const { cluster, tags } = run.choices;
  if (cluster !== undefined || tags?.length) return;
  await inParallel(streams, 16, async (one) => {
    // Only an interrupted run may have left a placement on a stream that is there.
    if (continues === undefined && run.live.get(one.account)?.includes(one.stream)) return;
    const clusters = new Set(run.hostsOf(one.account).map((host) => host.cluster));
    const [state, ...later] = one.states as [StreamState];
    const config = state.config ?? one.backup?.config;
    // A sealed stream could not lose the placement again.
    if (clusters.size < 2 || later.length > 0 || !config || config.sealed) return;
    if (config.placement?.cluster || config.placement?.tags?.length) return;
    const { cluster: home } = await repository.readRecord(state.entry.record);
    if (home === undefined || !clusters.has(home)) return;
    one.home = home;
    one.states = [{ ...state, config: { ...config, placement: { cluster: home } } }];
  });
}

/** Takes the placement away again. The stream stays where it is. Throws what the API throws. */
export async function unpin({ api }: Session, { stream, home }: SiteStream): Promise<void> {
  const info = home === undefined ? undefined : await api.findStream(stream);
  if (info === undefined || info.config.placement?.cluster !== home) return;
  const { placement: _, ...config } = info.config;
  await api.updateStream(config);
}
