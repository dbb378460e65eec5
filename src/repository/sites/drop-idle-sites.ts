import { ignoring } from "../../errors.ts";
import { historyPrefix } from "../history/history-record.ts";
import type { KnownSite } from "../known-site.ts";
import { reportPrefix } from "../reports/reports.ts";
import type { Repository } from "../repository.ts";
import { listOwn } from "../store/object-names.ts";
import { hasBackups, notePrefix } from "./site-list.ts";

/** This many sites without backups are remembered. */
const maxIdle = 16;

/**
 * Every restore onto new servers makes a site, and every command reads the note of each. So a nightly restore for tests
 * must not pile them up. Best effort.
 */
export async function dropIdleSites(repository: Repository, sites: readonly KnownSite[]): Promise<void> {
  const unnamed = sites.filter(({ number, isNamed, ended }) => number > 1 && (!isNamed || ended === "removed"));
  if (unnamed.length <= maxIdle) return;
  const drop = async (): Promise<void> => {
    const has = await Array.fromAsync(unnamed, (site) => hasBackups(repository, site));
    for (const site of unnamed.filter((_, at) => !has[at]).slice(0, -maxIdle)) {
      const { store } = repository.ofSite(site);
      for (const prefix of [reportPrefix, historyPrefix, notePrefix(site)]) {
        for (const { name } of await listOwn(store, prefix)) await store.delete(name);
      }
    }
  };
  await drop().catch(ignoring());
}
