import type { AccountSource } from "../backup/repository/accounts-of-run.ts";
import { newSiteHint, newSiteOf, newSiteText } from "../backup/site/first-backup.ts";
import { stayWithSite } from "../backup/site/stay-with-site.ts";
import { ignoring, isRelightError, type RelightError } from "../errors.ts";
import { hintText } from "../hints/hint.ts";
import type { OfSite, Repository } from "../repository/repository.ts";
import { sitesWithBackups } from "../repository/sites/pick-sites.ts";
import { noteName, notePrefix } from "../repository/sites/site-list.ts";
import { listOwn } from "../repository/store/object-names.ts";
import { siteListPrefix } from "../repository/store/site-folder.ts";
import { unlessCancelled } from "../system/context.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { siteAtStart, withConfiguredServers } from "./configured-site.ts";
import type { AgentContext, Report } from "./job-context.ts";

interface Listeners {
  readonly report: Report;
  /** The agent has to begin anew. */
  readonly onChange: (why: RelightError) => void;
}

const inOneLine = (text: string): string => text.replaceAll("\n", " ");

/** The site that an agent protects. Leases, retention and alarms are all of this one. */
export class AgentSite {
  /** Its writes wait for no lease. */
  readonly unleased: OfSite;
  /** Commands that the agent suggests then have to name it. */
  readonly isOneOfMany: boolean;
  readonly #context: AgentContext;
  readonly #settings: AgentSettings;
  readonly #listeners: Listeners;
  #lastNote: string | undefined;
  /** The names of the notes of all sites, at the last look. */
  #lastListing: string | undefined;

  private constructor(
    context: AgentContext,
    settings: AgentSettings,
    listeners: Listeners,
    { repository, isOneOfMany }: { readonly repository: OfSite; readonly isOneOfMany: boolean },
  ) {
    this.#context = context;
    this.#settings = settings;
    this.#listeners = listeners;
    this.unleased = repository;
    this.#lastNote = repository.site.version > 0 ? noteName(repository.site) : undefined;
    this.isOneOfMany = isOneOfMany;
  }

  /** Undefined if the signal has ended the search. Throws what `siteAtStart` throws. */
  static async find(
    context: AgentContext,
    whole: Repository,
    settings: AgentSettings,
    listeners: Listeners,
  ): Promise<AgentSite | undefined> {
    const { report } = listeners;
    const found = await unlessCancelled(context, siteAtStart(context, whole, settings, settings.siteName)).catch(
      (error: unknown) => {
        if (!context.signal.aborted) throw error;
      },
    );
    if (found === undefined) return undefined;
    const { site, sites, servers = [], refuted = [] } = found;
    const news = servers.length > 0 ? await newSiteOf(whole, { site, sites, servers, refuted }) : undefined;
    // A question raises an alarm, which says the same.
    if (news && !site.question) report("warning", inOneLine(newSiteText(news)), hintText(newSiteHint(news) ?? ""));
    const others = (await sitesWithBackups(whole, sites)).filter(({ number }) => number !== site.number);
    if (others.length > 0) report("settings", `site: ${site.name}`);
    return new AgentSite(context, settings, listeners, {
      repository: whole.ofSite(site),
      isOneOfMany: others.length > 0,
    });
  }

  /** Call it before each backup. Throws what `stayWithSite` throws. */
  async confirm(servers: AccountSource, { dryRun = false, signal = this.#context.signal } = {}): Promise<void> {
    try {
      await stayWithSite({ ...this.#context, signal }, this.unleased, servers, {
        name: this.#settings.siteName,
        purpose: "agent",
        dryRun,
      });
    } catch (error) {
      if (isRelightError(error, "SITE_CHANGED")) this.#listeners.onChange(error);
      throw error;
    }
  }

  /**
   * For the time between backups. The agent of a site that looks like ours may wait for our lease, or we for its. The one
   * that works looks only when somebody has changed what is known of the site. It calls `onNewNotes` after a change
   * to any site. It never throws.
   */
  async lookAgain(isWorking: boolean, onNewNotes: () => void): Promise<void> {
    const look = async (): Promise<void> => {
      const { store, site } = this.unleased;
      const notes = isWorking ? (await listOwn(store, siteListPrefix)).map(({ name }) => name) : [];
      if (isWorking && notes.join() !== this.#lastListing) onNewNotes();
      this.#lastListing = notes.join();
      const note = notes.findLast((name) => name.startsWith(notePrefix(site)));
      if (isWorking && note === this.#lastNote) return;
      await withConfiguredServers(this.#context, this.#settings, (servers) =>
        this.confirm(servers, { dryRun: !isWorking }),
      );
      if (isWorking) this.#lastNote = note;
    };
    await unlessCancelled(this.#context, look()).catch(ignoring());
  }
}
