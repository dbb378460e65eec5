import type { RepositoryFacts } from "../maintenance/overview/facts.ts";
import { type RestoreRecord, restoresSince } from "../repository/restores/restore-records.ts";
import { restoreText } from "../repository/restores/restore-text.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { countText } from "../text/text.ts";
import { newestTime } from "../time/newest-time.ts";
import type { Report } from "./job-context.ts";
import { streamDetails } from "./log-details.ts";

const maxSaid = 20;

/** Writes each restore into the agent's log once, whichever host has made it. */
export class RestoreLogger {
  readonly #report: Report;
  readonly #said = new Set<string>();
  /** The newest backup at the first look; RFC 3339. Earlier restores come back into view when a stream vanishes. */
  #since: string | undefined;

  constructor(report: Report) {
    this.#report = report;
  }

  tell({ restores, streams }: RepositoryFacts): void {
    const idOf = (one: RestoreRecord): string => `${one.at} ${keyOf(one)}`;
    if (this.#since === undefined && streams.length === 0) return;
    // An earlier agent has told the restores that a backup has followed.
    const unfollowed = new Set(this.#since === undefined ? streams.flatMap(restoresSince(restores)) : []);
    const since = this.#since ?? newestTime(streams.map(({ takenAt }) => takenAt));
    this.#since = since;
    const news = restores.filter((one) => (one.at > since || unfollowed.has(one)) && !this.#said.has(idOf(one)));
    for (const one of restores) this.#said.add(idOf(one));
    for (const one of news.slice(0, maxSaid))
      this.#report("restore", `${keyOf(one)} was restored: ${restoreText(one)}`, undefined, streamDetails(one));
    if (news.length > maxSaid) this.#report("restore", `${countText(news.length - maxSaid, "more restore")} not shown`);
  }
}
