import { ExitCode, RelightError } from "../errors.ts";
import { AccountNames } from "../jetstream/accounts/account-names.ts";
import type { Repository } from "../repository/repository.ts";
import { readSiteRecord, type SiteRecord } from "../repository/sites/site-records.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { timeIn } from "../repository/snapshots/times.ts";
import { siteJson } from "../results/site-json.ts";
import { didYouMean } from "../text/nearest-name.ts";
import { printSummary, writeStdout } from "./output/print-text.ts";
import { printSite } from "./output/site-report.ts";

/** The site record that goes with a snapshot or a time. Throws SNAPSHOT_NOT_FOUND, and what reading it throws. */
export async function siteAt(repository: Repository, snapshot: string, at?: Date): Promise<SiteRecord | undefined> {
  const time = at ?? timeIn(snapshot);
  if (time !== undefined || snapshot === "latest") return await readSiteRecord(repository, { at: time });
  const name = await findSnapshot(repository, snapshot);
  return await readSiteRecord(repository, { at: name.time, id: (await repository.readSnapshot(name)).siteRecord });
}

/** `relight show --site` and `--account-jwt`. Throws USAGE if the repository lacks what is asked for. */
export async function showSite(
  site: SiteRecord | undefined,
  entries: readonly StreamEntry[],
  { accountJwt, json }: { readonly accountJwt?: string | undefined; readonly json?: boolean | undefined },
): Promise<ExitCode> {
  if (site === undefined) {
    throw new RelightError("USAGE", "the repository has no record of the site", {
      hint: "Only a backup with --all-accounts makes one.",
    });
  }
  if (accountJwt !== undefined) await writeStdout(`${jwtOf(site, accountJwt)}\n`);
  else if (json)
    printSummary("show", ExitCode.ok, { streams: [], unreleased_losses: [], restores: [], site: siteJson(site) });
  else await printSite(site, entries);
  return ExitCode.ok;
}

function jwtOf({ accounts }: SiteRecord, typed: string): string {
  const names = new AccountNames(accounts);
  const found = accounts.find(({ id }) => id === names.identityOf(typed));
  if (found?.jwt) return found.jwt;
  const meant = didYouMean(
    typed,
    accounts.map(({ id }) => ({ stream: names.nameOf(id) })),
  );
  const message = found ? `the account ${typed} has no JWT` : `the site has no account ${typed}${meant}`;
  throw new RelightError("USAGE", message, { hint: "List its accounts with: relight show latest --site" });
}
