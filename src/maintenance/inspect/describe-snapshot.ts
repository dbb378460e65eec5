import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import type { Repository } from "../../repository/repository.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import type { SiteRecord } from "../../repository/sites/site-records.ts";
import { readSiteRecord } from "../../repository/sites/site-records.ts";
import { findSnapshot } from "../../repository/snapshots/find-snapshot.ts";
import type { ExpiredEntry } from "../../repository/snapshots/kept-backups.ts";
import { type Presence, type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { resolveChoice } from "../../source/choose-state.ts";
import type { StreamState } from "../../source/stream-state.ts";
import { didYouMean } from "../../text/nearest-name.ts";

/** A snapshot's name, or a time that takes its place. */
interface Wanted {
  readonly snapshot: string;
  readonly at: Date | undefined;
}

export interface SnapshotDescription {
  readonly states: readonly StreamState[];
  /** The streams that existed, and whose backups have expired. */
  readonly expired: readonly ExpiredEntry[];
  /** Undefined also if the record cannot be read. */
  readonly site: SiteRecord | undefined;
  readonly isLatest: boolean;
  /** Those since the last backups. Only for `latest`: an older snapshot does not know what was released since. */
  readonly restores: readonly RestoreRecord[];
}

/** Throws SNAPSHOT_NOT_FOUND. */
export async function describeSnapshot(repository: Repository, wanted: Wanted): Promise<SnapshotDescription> {
  const moment = await resolveChoice(repository, wanted);
  const states = [...moment.states.values()];
  const expired = moment.expired.filter(wasPresent);
  const entries = states.map(({ entry }) => entry);
  const site = await siteAt(repository, wanted).catch(
    ignoring("REPOSITORY_DAMAGED", "OBJECT_MISSING", "FILE_SYSTEM", "STORE_DENIED"),
  );
  const isLatest = wanted.snapshot === "latest" && !wanted.at;
  const restores = isLatest ? entries.flatMap(restoresSince(await readRestores(repository, { after: entries }))) : [];
  return { states, expired, site, isLatest, restores };
}

/** Throws SNAPSHOT_NOT_FOUND, USAGE if there is no record of the site, and what reading one throws. */
export async function describeSite(
  repository: Repository,
  wanted: Wanted,
): Promise<{
  readonly site: SiteRecord;
  readonly entries: readonly (Pick<StreamEntry, "account" | "stream"> & Presence)[];
}> {
  const { states, expired } = await resolveChoice(repository, wanted);
  const entries = [...Array.from(states.values(), ({ entry }) => entry), ...expired];
  const site = await siteAt(repository, wanted);
  if (site) return { site, entries };
  throw new RelightError("USAGE", "no site configuration found in the repository", {
    hint: `Run a backup with ${Flag.allAccounts} to record the site configuration.`,
  });
}

/** The site record that goes with a snapshot or a time. Throws SNAPSHOT_NOT_FOUND, and what reading it throws. */
async function siteAt(repository: Repository, { snapshot, at }: Wanted): Promise<SiteRecord | undefined> {
  const time = at ?? timeIn(snapshot);
  if (time !== undefined || snapshot === "latest") return await readSiteRecord(repository, { at: time });
  const name = await findSnapshot(repository, snapshot);
  return await readSiteRecord(repository, { at: name.time, id: (await repository.readSnapshot(name)).siteRecord });
}

/** Throws USAGE if the site has no such account, or the account has no JWT. */
export function accountJwtOf({ accounts }: SiteRecord, typed: string): string {
  const names = new AccountNames(accounts);
  const found = accounts.find(({ id }) => id === names.identityOf(typed));
  if (found?.jwt) return found.jwt;
  const meant = didYouMean(
    typed,
    accounts.map(({ id }) => ({ stream: names.nameOf(id) })),
  );
  const message = found ? `account ${typed} has no JWT` : `account ${typed} not found in the site${meant}`;
  throw new RelightError("USAGE", message, {
    hint: hintWith`List the accounts with: ${suggested`relight show latest --site`}`,
  });
}
