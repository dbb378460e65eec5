import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { accountIdentity, splitIdentity } from "../../jetstream/accounts/site.ts";
import { coverage, readTargets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import {
  type RecordedAccount,
  readAccountNames,
  readSiteRecord,
  type SiteRecord,
} from "../../repository/sites/site-records.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { exactEntries, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, wasMissing, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { type Moment, resolveChoice, type StreamState } from "../../source/choose-state.ts";
import { Exclusion } from "../../source/exclude-streams.ts";
import { findStreams, matchStreams } from "../../source/select-streams.ts";
import { newestTime } from "../../time/newest-time.ts";
import { warnOfMixedRuns } from "../choose/mixed-runs.ts";
import { type Superseded, settleSubjects } from "../plan/settle-subjects.ts";
import { accountsLostWith, lostWithSite } from "./lost-with-site.ts";

/** A site as its backups have it at one moment. */
export interface SiteBackup {
  /** Undefined if no backup of all accounts was made. */
  readonly record: Pick<SiteRecord, "systemAccount" | "servers" | "accounts"> | undefined;
  /** The accounts that come back, also those without streams. */
  readonly accounts: readonly Pick<RecordedAccount, "id" | "name" | "jwt">[];
  /** The streams that come back. A merge may have several states of one, oldest first. */
  readonly states: readonly StreamState[];
  /** Streams that are not meant. They only tell what they have copied. */
  readonly others?: readonly StreamState[] | undefined;
  /** Streams that are left out, because the site no longer had them. */
  readonly gone?: readonly StreamEntry[] | undefined;
  /** "ACCOUNT/STREAM" of the deleted streams that only a merge brings back. They get what the others leave. */
  readonly deleted?: readonly string[] | undefined;
  readonly superseded?: readonly Superseded[] | undefined;
  /** Only for `latest`, if backups have seen the new servers. "ACCOUNT/STREAM" of the streams that went with the old ones. */
  readonly lost?: readonly string[] | undefined;
  /** "ACCOUNT/STREAM" of those that the system account saw, and that no backup has. */
  readonly neverBackedUp?: readonly string[] | undefined;
  /** Streams that are left out, because their backups have expired. */
  readonly expired?: readonly StreamName[] | undefined;
  /** The typed patterns of `--exclude`, and the streams that they leave out. Only `others` has those streams too. */
  readonly excluded?: { readonly patterns: readonly string[]; readonly streams: readonly StreamName[] } | undefined;
}

export interface SiteSelection extends Moment {
  /** Names such as "APP/ORDERS", or patterns. Empty: the whole site. */
  readonly streams: readonly string[];
  /** Names or patterns of the streams to leave out. Their accounts are still restored. */
  readonly exclude?: readonly string[] | undefined;
  /** Streams go into other accounts, so `exclude` must name a restored account, and not the one that receives it. */
  readonly mapsAccounts?: boolean | undefined;
  /** Streams that are gone come back too, unless their account is gone. It is the default of `withSafety`. */
  readonly withGone?: boolean | undefined;
}

/**
 * Throws SNAPSHOT_NOT_FOUND, STREAM_NOT_FOUND, BACKUP_EXPIRED, NO_STREAMS, what `Exclusion` throws, and the repository's
 * read errors.
 */
export async function selectSite(repository: Repository, given: SiteSelection): Promise<SiteBackup> {
  const selection: SiteSelection = {
    ...given,
    withSafety: given.withSafety ?? given.withGone ?? false,
    finishesMerges: repository.target === repository,
  };
  const { snapshot, streams, withGone = false, latestAt } = selection;
  const moment = await resolveChoice(repository, selection);
  const all = [...moment.states.values()];
  const entries = all.map(({ entry }) => entry);
  const listed = [...entries, ...moment.expired];
  const at = selection.at ?? timeIn(snapshot) ?? (snapshot === "latest" ? latestAt : lastLook(listed));
  const [record, newest] = await Promise.all([readSiteRecord(repository, { at }), readSiteRecord(repository)]);
  const isLatest = snapshot === "latest" && selection.at === undefined;
  const losses = isLatest ? await lostWithSite(repository, entries, record) : [];
  const lost = new Set(losses.map(({ entry }) => keyOf(entry)));
  const lostAccounts = new Set(accountsLostWith(losses, record?.accounts ?? [], entries));
  const known = new Map(
    record?.accounts.map((one) => [one.id, lostAccounts.has(one.id) ? { ...one, vanishedAt: undefined } : one]),
  );
  const idOf = ({ entry }: StreamState): string => splitIdentity(entry.account).account;
  const isThere = (state: StreamState): boolean =>
    (withGone || wasPresent(state.entry) || lost.has(keyOf(state.entry))) &&
    known.get(idOf(state))?.vanishedAt === undefined;
  const isWhole = streams.length === 0;
  const { meant, expired } = isWhole
    ? { meant: all.filter(isThere), expired: moment.expired.filter(wasPresent) }
    : await findNamed(repository, selection, lost);
  const isDeleted = (entry: StreamEntry): boolean => isWhole && wasMissing(entry) && !lost.has(keyOf(entry));
  const { states, superseded } = await settleSubjects(repository, meant, isDeleted);
  const ids = new Set(states.map(idOf));
  // An earlier JWT would let users in that were revoked since.
  const jwts = new Map(newest?.accounts.map((account) => [account.id, account]));
  // Alarms name the streams that were lost, and no name leads to a lost account without streams.
  const withStreams = new Set(listed.map(({ account }) => splitIdentity(account).account));
  const isLostAndEmpty = (id: string): boolean => isLatest && !withStreams.has(id) && !!jwts.get(id)?.vanishedAt;
  for (const { id, vanishedAt } of known.values()) if (!vanishedAt && (isWhole || isLostAndEmpty(id))) ids.add(id);
  if (ids.size === 0) {
    throw new RelightError("NO_STREAMS", "the site had no accounts or streams at the specified time", {
      hint: hintWith`Specify an earlier snapshot or time. To list snapshots: ${suggested`relight snapshots`}`,
    });
  }
  const chosen = new Set(meant.map(({ entry }) => keyOf(entry)));
  const others = all.filter(({ entry }) => !chosen.has(keyOf(entry)));
  // A record from after the moment has streams that did not exist yet.
  const unsaved = record && !(at && at < record.time) ? neverBackedUp([...known.values()], listed) : [];
  const requested: SiteBackup = {
    record,
    states,
    superseded,
    deleted: states.flatMap(({ entry }) => (isDeleted(entry) ? keyOf(entry) : [])),
    others: others.filter(isThere),
    accounts: [...ids].sort().map((id) => jwts.get(id) ?? { id, name: id, jwt: null }),
    lost: isLatest ? [...lost].filter((key) => chosen.has(key)) : undefined,
    gone: isWhole ? others.map(({ entry }) => entry) : [],
    neverBackedUp: isWhole ? unsaved : [],
    ...(expired.length > 0 && { expired: expired.map(({ account, stream }) => ({ account, stream })) }),
  };
  const backup = await applyExclusion(repository, selection, requested, [...listed, ...unsaved.map(parseKey)]);
  return { ...backup, states: await warnOfMixedRuns(repository, backup.states, { isMerge: withGone }) };
}

/** `siteStreams`: all that the site had, whether or not they are selected or backed up. */
async function applyExclusion(
  repository: Repository,
  { exclude: patterns = [], mapsAccounts }: SiteSelection,
  backup: SiteBackup,
  siteStreams: readonly StreamName[],
): Promise<SiteBackup> {
  if (patterns.length === 0) return backup;
  const { states, others = [], gone = [], superseded = [], expired = [], neverBackedUp = [] } = backup;
  const selected = states.map(({ entry }) => entry);
  const accounts = new Set(backup.accounts.map(({ id }) => id));
  const { keeps, streams } = new Exclusion(patterns, {
    accountNames: await readAccountNames(repository),
    selected,
    reported: [...gone, ...superseded.map(({ entry }) => entry), ...expired, ...neverBackedUp.map(parseKey)],
    known: siteStreams.filter(({ account }) => !mapsAccounts || accounts.has(splitIdentity(account).account)),
  });
  const keepsKey = (key: string): boolean => keeps(parseKey(key));
  return {
    ...backup,
    states: states.filter(({ entry }) => keeps(entry)),
    // A restored origin must not reuse the sequences that an excluded copy has seen.
    others: [...others, ...states.filter(({ entry }) => !keeps(entry))],
    gone: gone.filter(keeps),
    superseded: superseded.filter(({ entry }) => keeps(entry)),
    expired: expired.filter(keeps),
    deleted: backup.deleted?.filter(keepsKey),
    lost: backup.lost?.filter(keepsKey),
    neverBackedUp: neverBackedUp.filter(keepsKey),
    excluded: { patterns, streams },
  };
}

function parseKey(key: string): StreamName {
  const slash = key.lastIndexOf("/");
  return { account: key.slice(0, slash), stream: key.slice(slash + 1) };
}

/** A pattern leaves deleted streams out, but not those that were `lost` with the site. */
async function findNamed(
  repository: Repository,
  selection: SiteSelection,
  lost: ReadonlySet<string>,
): Promise<{ readonly meant: readonly StreamState[]; readonly expired: readonly StreamName[] }> {
  const expired: StreamName[] = [];
  const named = await findStreams(repository, {
    backupCommand: ({ snapshot, stream }) => suggested`relight restore ${snapshot} ${stream} --all-accounts`,
    ...selection,
    onExpired: (streams) => expired.push(...streams),
  });
  if (lost.size === 0) return { meant: named, expired };
  const keys = new Set([...lost, ...named.map(({ entry }) => keyOf(entry))]);
  const { states } = await matchStreams(repository, { ...selection, withGone: true });
  return { meant: states.filter(({ entry }) => keys.has(keyOf(entry))), expired };
}

/** Those of `neverBackedUp` that somebody will miss, because the agent's file does not leave them out. */
export async function lackingBackups(repository: Repository, { neverBackedUp = [] }: SiteBackup): Promise<string[]> {
  if (neverBackedUp.length === 0) return [];
  const isCovered = coverage((await readTargets(repository)) ?? { streams: null, exclude: [] });
  return neverBackedUp.filter((key) => isCovered(parseKey(key)));
}

/**
 * The time before a backup found the site empty. An agent that reaches the new servers makes such a backup, and
 * `latest` must not mean that one. Throws the repository's read errors.
 */
export async function timeBeforeLoss(repository: Repository): Promise<Date | undefined> {
  const [record, entries] = await Promise.all([readSiteRecord(repository), exactEntries(repository)]);
  return beforeLoss(record?.accounts.filter(({ id }) => id !== record.systemAccount) ?? [], [...entries.values()]);
}

/**
 * A site is empty if all its accounts are gone. But accounts stay if they are in the servers' files, or in a leaf domain
 * that does not answer. So it is also empty if a domain has lost all its streams, and no backup has seen any stream
 * since. Pure.
 */
export function beforeLoss(
  accounts: readonly Pick<RecordedAccount, "vanishedAt">[],
  entries: readonly Pick<StreamEntry, "account" | "takenAt" | "vanishedAt">[],
): Date | undefined {
  const lastSeen = newestTime(entries.map(({ takenAt }) => takenAt));
  const ofAccounts = accounts.flatMap(({ vanishedAt }) => vanishedAt ?? []).sort();
  const ofStreams = [...Map.groupBy(entries, ({ account }) => splitIdentity(account).domain).values()]
    .filter((own) => own.every(wasMissing))
    .flatMap((own) => own.flatMap(({ vanishedAt }) => (vanishedAt && vanishedAt > lastSeen ? vanishedAt : [])));
  const times = [
    ...(ofAccounts.length === accounts.length ? ofAccounts.slice(-1) : []),
    ...(ofStreams.length > 0 ? [...ofStreams, ...ofAccounts.filter((time) => time > lastSeen)] : []),
  ];
  const [first] = times.sort();
  return first === undefined ? undefined : new Date(Date.parse(first) - 1);
}

const lastLook = (entries: readonly Pick<StreamEntry, "takenAt">[]): Date =>
  new Date(entries.reduce((last, { takenAt }) => Math.max(last, Date.parse(takenAt)), 0));

function neverBackedUp(accounts: readonly RecordedAccount[], listed: readonly StreamName[]): string[] {
  const stored = new Set(listed.map(keyOf));
  return accounts
    .filter(({ vanishedAt }) => vanishedAt === undefined)
    .flatMap(({ id, domains }) =>
      domains.flatMap(({ domain, streams }) =>
        streams.map((stream) => keyOf({ account: accountIdentity(id, domain), stream })),
      ),
    )
    .filter((key) => !stored.has(key));
}
