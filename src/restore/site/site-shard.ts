import { type SiteSurvey, streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Context } from "../../system/context.ts";
import type { OnServer, ReadyStream } from "../journal/progress-objects.ts";
import type { PlannedPart } from "./shards/plan-parts.ts";
import type { RestoreShard } from "./shards/restore-shard.ts";
import type { SitePart, SiteStreamResult } from "./site-run.ts";

/** Returns a function that looks for a restored stream. An account that the site lacks has none. */
export function streamFinder(
  { signal }: Context,
  access: SiteAccess,
): (stream: OnServer) => Promise<StreamInfo | undefined> {
  let surveying: Promise<SiteSurvey> | undefined;
  return async ({ account = "", name }) => {
    surveying ??= access.survey(signal);
    const survey = await surveying;
    if (survey.gaps.length === 0 && !streamsOfSite(survey).get(account)?.includes(name)) return undefined;
    await using session = await access.open(account, { purpose: "restore", publishes: false, signal });
    return await session.api.findStream(name);
  };
}

/** Connects the restore of a site with the other shards. */
export class SiteShard implements SitePart {
  readonly #shard: RestoreShard<unknown>;
  readonly #own: ReadonlyMap<string, PlannedPart>;
  readonly #awaited: ReadonlyMap<string, PlannedPart["awaits"][number]>;
  readonly #merged: ReadyStream[] = [];

  constructor(shard: RestoreShard<unknown>) {
    this.#shard = shard;
    this.#own = new Map(shard.part.map((one) => [one.key, one]));
    this.#awaited = new Map(shard.part.flatMap(({ awaits }) => awaits).map((one) => [one.key, one]));
  }

  has(key: string): boolean {
    return this.#own.has(key);
  }

  async before(key: string): Promise<void> {
    const origin = this.#awaited.get(key);
    if (origin) await this.#shard.origins.wait(origin);
  }

  /** Call it with each result. */
  report({ key, account, stream: name, status, messages, error, detail }: SiteStreamResult): void {
    if (status === "failed" && error?.code !== "STREAM_EXISTS") return;
    const created = detail?.status === "restored" ? detail.done.info.created : undefined;
    const isBack = status === "restored" || status === "back";
    const ready = isBack ? { key, lastSequence: Math.min(1, messages), onServer: { account, name, created } } : { key };
    // Copies in other accounts read the record of a merge, which is written later than its result.
    if (detail?.plan?.merge && this.#own.get(key)?.isAwaited) this.#merged.push(ready);
    else this.#shard.ready(ready);
  }

  /** Call it when `restoreSite` has returned. */
  reportMerged(): void {
    for (const ready of this.#merged.splice(0)) this.#shard.ready(ready);
  }
}
