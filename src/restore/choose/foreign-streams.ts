// A name without an account selects another account's stream if the connected one has no such backup. After a rename
// that is intended. With a mistyped context, it would copy one tenant's messages to another.

import { RelightError } from "../../errors.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { successorOf } from "../../repository/losses/unreachable-accounts.ts";
import type { Repository } from "../../repository/repository.ts";
import { readAccountNames } from "../../repository/sites/site-records.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type ConnectedAccount, matchesStreamName } from "../../source/select-streams.ts";

interface Selection extends ConnectedAccount {
  /** The names and patterns, with accounts as the repository spells them. Empty: all streams. */
  readonly streams: readonly string[];
  /** The accounts that have backups in the target site, if the operator has named it and it is not the source. */
  readonly targetAccounts?: readonly string[] | undefined;
}

type Backup = Pick<StreamEntry, "account" | "stream" | "takenAt" | "logins" | "unreachable">;

/** A server without accounts has only $G, and some servers do not report the account. Neither tells tenants apart. */
const isTenant = (account: string): boolean => account !== "" && account !== "$G";

const namesAccount = (name: string): boolean => name.includes("/") && !name.startsWith("*");

/**
 * Finds a selected stream of another tenant whose account was not named, and is not the connected one under a former
 * name. `lastBackups`: those of the site, which record the logins. Pure.
 */
export function findForeignStream(
  selected: readonly Backup[],
  { streams, account: connected = "", logins = [], targetAccounts = [] }: Selection,
  lastBackups: readonly Backup[],
): Backup | undefined {
  const target = splitIdentity(connected).account;
  // A site such as staging may call its account differently. That is no guess if it has only one.
  const isOnlyTarget = targetAccounts.length > 0 && targetAccounts.every((account) => account === connected);
  if (isOnlyTarget && !lastBackups.some(({ account }) => account === connected)) return undefined;
  // That an account has taken another's place in the configuration file does not make it the same tenant.
  const evidence = [...lastBackups, ...selected].map((backup) =>
    backup.unreachable?.cause === "unconfigured" ? { ...backup, unreachable: undefined } : backup,
  );
  const isOtherTenant = (source: string): boolean => {
    const { account } = splitIdentity(source);
    if (account === target || !isTenant(account) || !isTenant(target)) return false;
    return successorOf(evidence, source, new Map([[connected, logins]])) !== connected;
  };
  const others = new Set([...new Set(selected.map(({ account }) => account))].filter(isOtherTenant));
  const qualifiedNames = streams.filter(namesAccount);
  return selected.find(
    (backup) => others.has(backup.account) && !qualifiedNames.some((name) => matchesStreamName(backup, name)),
  );
}

/**
 * Throws ACCOUNT_MISMATCH for a stream of {@link findForeignStream}. Its context has the `streams` to type instead.
 * `isNamedTarget`: the operator has named two sites as the source and the target.
 */
export async function refuseForeignStreams(
  repository: Repository,
  states: readonly { readonly entry: Backup }[],
  selection: Selection,
  { isNamedTarget = false } = {},
): Promise<void> {
  const { account: connected = "", streams: typed } = selection;
  const selected = states.map(({ entry }) => entry);
  if (selected.every(({ account }) => account === connected)) return;
  const names = await readAccountNames(repository);
  const lastBackups = [...(await latestEntries(repository)).values()];
  const targetBackups = isNamedTarget ? [...(await latestEntries(repository.target)).values()] : [];
  const resolved = { streams: names.streamsOf(typed), targetAccounts: targetBackups.map(({ account }) => account) };
  const foreign = findForeignStream(selected, { ...selection, ...resolved }, lastBackups);
  if (!foreign) return;
  const qualify = (name: string): string => {
    if (namesAccount(name)) return name;
    const owner = selected.find((backup) => matchesStreamName(backup, name)) ?? foreign;
    return `${owner.account}/${name.slice(name.lastIndexOf("/") + 1)}`;
  };
  const streams = (typed.length > 0 ? typed : ["*"]).map(qualify);
  const [from, to] = [foreign.account, connected].map((account) => names.nameOf(account));
  const message = `the selected backups are from account ${from}, but you are connected to account ${to}`;
  throw new RelightError("ACCOUNT_MISMATCH", message, {
    context: { source: foreign.account, connected, streams },
    hint: `Nothing was changed. Connect to account ${from}. To restore into ${to} instead, prefix each stream with its account: ${streams.join(" ")}`,
  });
}
