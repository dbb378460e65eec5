import { ignoring } from "../../errors.ts";
import { streamsOfSite } from "../../jetstream/accounts/site.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { clockOf, type EndlessContext } from "../../system/context.ts";
import type { SiteSource } from "../repository/site-accounts.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

const shortestPauseMs = 5_000;
/** A survey takes the servers' time too, so a large site is asked less often. */
const pausePerSurvey = 20;

/** Finds the streams that no follower lists, because their accounts are new or had no stream. */
export class SiteWatch {
  #seen: readonly Named[] = [];
  readonly #tried = new Set<string>();

  /** The streams to back up, as "ACCOUNT/STREAM". */
  waiting(isWanted: (stream: Named) => boolean): readonly string[] {
    return this.#seen.filter((one) => !this.#tried.has(keyOf(one)) && isWanted(one)).map(keyOf);
  }

  /** A snapshot has stored these streams or has reported them. Regular snapshots try the failed ones again. */
  tried(streams: readonly Named[]): void {
    for (const one of streams) this.#tried.add(keyOf(one));
  }

  /** Surveys until the signal is aborted. A failure is left to the next regular snapshot, which reports it. */
  async run(
    context: EndlessContext,
    site: Pick<SiteSource, "survey">,
    followed: () => ReadonlySet<string>,
  ): Promise<void> {
    const { signal } = context;
    const clock = clockOf(context);
    for (let pauseMs = shortestPauseMs; ; ) {
      await clock.sleep(pauseMs, signal);
      if (signal.aborted) return;
      const began = clock.monotonic();
      const survey = await site.survey(signal).catch((error: unknown) => void (signal.aborted || ignoring()(error)));
      pauseMs = Math.min(60_000, Math.max(shortestPauseMs, pausePerSurvey * (clock.monotonic() - began)));
      if (survey === undefined) continue;
      const accounts = followed();
      this.#seen = [...streamsOfSite(survey)].flatMap(([account, streams]) =>
        accounts.has(account) ? [] : streams.map((stream) => ({ account, stream })),
      );
    }
  }
}
