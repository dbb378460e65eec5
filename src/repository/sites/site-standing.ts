import type { KnownSite } from "../known-site.ts";
import type { Repository } from "../repository.ts";
import { listOwn } from "../store/object-names.ts";
import { siteListPrefix } from "../store/site-folder.ts";
import { unlessWithheld } from "../store/store.ts";
import { readSites } from "./site-list.ts";
import { type OpenQuestion, openQuestions, withContents } from "./site-questions.ts";

/** What the list of sites says about one of them. */
export interface SiteStanding {
  /** As its newest note has it. */
  readonly site?: KnownSite | undefined;
  readonly questions: readonly OpenQuestion[];
  /** Set if a person's decision has ended its backups, so that none is due. */
  readonly retired: KnownSite | undefined;
  readonly others?: readonly KnownSite[];
}

/** Reads a site's standing again and again. While no note changes, that takes one listing. */
export class StandingReader {
  readonly #repository: Repository;
  #last: { readonly notes: string; readonly sites: readonly KnownSite[] } = { notes: "", sites: [] };

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Throws what `readSites` throws. */
  async read(): Promise<SiteStanding> {
    const { store, site: opened } = this.#repository;
    const listed = opened && (await listOwn(store, siteListPrefix).catch(unlessWithheld));
    const notes = (listed ?? []).map(({ name }) => name).join();
    if (notes !== this.#last.notes) this.#last = { notes, sites: await readSites(this.#repository) };
    const site = this.#last.sites.find(({ number }) => number === opened?.number);
    return {
      site,
      questions: site ? await withContents(this.#repository, openQuestions(this.#last.sites, site)) : [],
      retired: site?.ended || site?.isDormant ? site : undefined,
      others: this.#last.sites.filter((other) => other !== site),
    };
  }
}
