import type { RepositoryFacts } from "../maintenance/overview/facts.ts";
import { type RestoreRecord, restoresSince } from "../repository/restores/restore-records.ts";
import { restoreText } from "../repository/restores/restore-text.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { countText } from "../text/text.ts";
import type { Report } from "./job-context.ts";

const mostSaid = 20;

/** Writes each restore into the agent's log once, whichever host has made it. */
export class RestoreNews {
  readonly #report: Report;
  /** Undefined until the repository has been read. */
  #said: ReadonlySet<string> | undefined;

  constructor(report: Report) {
    this.#report = report;
  }

  tell({ restores, streams }: RepositoryFacts): void {
    const idOf = (one: RestoreRecord): string => `${one.at} ${keyOf(one)}`;
    if (this.#said === undefined && streams.length === 0) return;
    const said = this.#said;
    // An earlier agent has told the restores that a backup has followed.
    const news = said ? restores.filter((one) => !said.has(idOf(one))) : streams.flatMap(restoresSince(restores));
    this.#said = new Set(restores.map(idOf));
    for (const one of news.slice(0, mostSaid))
      this.#report("restore", `${keyOf(one)} was restored: ${restoreText(one)}`);
    if (news.length > mostSaid) this.#report("restore", `and ${countText(news.length - mostSaid, "more restore")}`);
  }
}
