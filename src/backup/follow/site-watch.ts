import { ignoring } from "../../errors.ts";
import { streamsOfSite } from "../../jetstream/accounts/site.ts";
import { clockOf, type EndlessContext } from "../../system/context.ts";
import type { SiteSource } from "../repository/site-accounts.ts";
import type { Follower } from "./follower.ts";

type Site = Pick<SiteSource, "survey">;

const shortestPauseMs = 5_000;
/** A survey takes the servers' time too, so a large site is asked less often. */
const pausePerSurvey = 20;

/** Tells the follower of the streams that it cannot list, because their accounts are new. Throws what a survey throws. */
export async function passSiteToFollower(site: Site, follower: Follower, signal: AbortSignal): Promise<void> {
  const streams = [...streamsOfSite(await site.survey(signal))];
  follower.expect(streams.flatMap(([account, names]) => names.map((stream) => ({ account, stream }))));
}

/** Does that until the signal is aborted. A failure is left to the next regular snapshot, which reports it. */
export async function watchSite(context: EndlessContext, site: Site, follower: Follower): Promise<void> {
  const { signal } = context;
  const clock = clockOf(context);
  for (let pauseMs = shortestPauseMs; ;) {
    await clock.sleep(pauseMs, signal);
    if (signal.aborted) return;
    const began = clock.monotonic();
    await passSiteToFollower(site, follower, signal).catch(
      (error: unknown) => void (signal.aborted || ignoring()(error)),
    );
    pauseMs = Math.min(60_000, Math.max(shortestPauseMs, pausePerSurvey * (clock.monotonic() - began)));
  }
}
