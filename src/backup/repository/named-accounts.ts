import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import type { FailedAccount } from "../../jetstream/accounts/in-each-account.ts";
import { accountIdentity, splitIdentity } from "../../jetstream/accounts/site.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { Session } from "../../jetstream/session.ts";
import { needsOtherAccount } from "../../repository/losses/loss-remedy.ts";
import {
  findUnreachableAccounts,
  type ReachedAccounts,
  unreachableText,
} from "../../repository/losses/unreachable-accounts.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import { type StreamEntry, type Unexpected, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { loadFailureWarning } from "../loss/possible-load-failures.ts";
import { type AccountStreams, type BackupSelection, type FailedStream, isSelected } from "./account-streams.ts";

export interface NamedSession {
  readonly session: Session;
  /** Empty if the server does not report the account. */
  readonly account: string;
}

export type { FailedAccount };

/** The accounts that a run reads. */
export interface AccountsOfRun {
  /** Any one of the connections, for information about the servers. */
  readonly connection: NatsConnection | undefined;
  readonly names: AccountNames;
  serverTime(): Promise<Date | undefined>;
  /** Stores the site record, if the run has one, and returns its id. */
  record(repository: Repository, now: Date): Promise<string | undefined>;
  /** Does the work in each account. `known`: the last backups. If one of several accounts fails, the others continue. */
  visit<Result extends AccountWork>(
    known: ReadonlyMap<string, StreamEntry>,
    selection: BackupSelection,
    work: (account: NamedSession) => Promise<Result>,
    options?: VisitOptions,
  ): Promise<Visited<Result>>;
  /** Does more work in accounts that {@link visit} has reached. Returns those that failed. Throws CANCELLED. */
  revisit(
    accounts: readonly string[],
    work: (account: NamedSession) => Promise<void>,
  ): Promise<readonly FailedAccount[]>;
}

export interface VisitOptions {
  /**
   * Also visit accounts whose streams have all vanished, and report them as failed if they cannot be opened. A backup
   * has nothing to read there, but a search for losses must not skip them.
   */
  readonly includeVanished?: boolean;
}

export type AccountWork = Pick<AccountStreams, "present" | "unlisted">;

export interface Visited<Result> extends Pick<AccountStreams, "present"> {
  /** The results of the accounts in which the work succeeded. */
  readonly done: readonly Result[];
  readonly accounts: readonly Pick<NamedSession, "account">[];
  readonly failedAccounts: readonly FailedAccount[];
  /** Streams that only the system account sees. */
  readonly failed: readonly FailedStream[];
  /** The last backups of accounts that are unreachable, or have no streams any more and reject logins. */
  readonly vanished: readonly StreamEntry[];
  /** The accounts among them that no longer exist on the servers. */
  readonly goneAccounts?: readonly string[] | undefined;
  readonly reached: ReachedAccounts;
}

/**
 * The last backups of the accounts that nothing leads to any more, each with the reason. `failed`: a running process
 * refuses a login that has changed its account, which is evidence too. Pure.
 */
export function unreachableStreams(
  lastEntries: ReadonlyMap<string, StreamEntry>,
  reached: ReachedAccounts,
  { agent, listed, exclude, shard, isCovered = () => true }: BackupSelection,
  failed: readonly FailedAccount[] = [],
): StreamEntry[] {
  if (listed) return [];
  const entries = [...lastEntries.values()];
  const accounts = new Map(findUnreachableAccounts(entries, reached, agent));
  for (const { account, error } of failed) {
    const landed = error.context.reached;
    if (typeof landed !== "string" || reached.has(account)) continue;
    accounts.set(account, { cause: "redirected", successor: accountIdentity(landed, splitIdentity(account).domain) });
  }
  return entries.flatMap((entry) => {
    const unreachable = accounts.get(entry.account);
    return unreachable && isCovered(entry) && isSelected(entry, { exclude, shard }) ? { ...entry, unreachable } : [];
  });
}

/** Throws USAGE if two sessions are of the same account. */
export async function nameAccounts(sessions: readonly Session[]): Promise<readonly NamedSession[]> {
  const named: NamedSession[] = [];
  for (const session of sessions) {
    const account = await accountName(session.api);
    if (named.some((other) => other.account === account)) {
      const message = account
        ? `two of the specified users belong to account ${account}`
        : "the server does not report account names";
      throw new RelightError("USAGE", message, {
        hint: account
          ? "Specify only one user per account."
          : "Back up each account to a separate repository, or allow the users to publish to $SYS.REQ.USER.INFO (nats-server 2.10).",
      });
    }
    named.push({ session, account });
  }
  return named;
}

/** Reports the names that match no stream in any account. */
export function missingStreamFailures(
  wanted: readonly string[],
  { accounts, present, done }: Pick<Visited<AccountWork>, "accounts" | "present" | "done">,
  shard?: Shard,
): readonly FailedStream[] {
  const where = accounts.length > 1 ? " in any account" : "";
  // A name is reported by the shard that would have the stream.
  const isInThisShard = (name: string): boolean => {
    const slashIndex = name.lastIndexOf("/");
    const owners = slashIndex < 0 ? accounts.map(({ account }) => account) : [name.slice(0, slashIndex)];
    return !shard || owners.some((account) => isInShard({ account, stream: name.slice(slashIndex + 1) }, shard));
  };
  const unlistedAccounts = done.flatMap(({ unlisted }) => unlisted?.account ?? []);
  const exists = (name: string): boolean => present.some((stream) => matchesStreamName(stream, name));
  return wanted
    .filter((name) => isInThisShard(name) && !exists(streamMeant(name, present)))
    .map((name) => {
      const owner = accounts.find(({ account }) => name.startsWith(`${account}/`))?.account;
      const stream = owner === undefined ? name : name.slice(owner.length + 1);
      const unlisted = unlistedAccounts.find((account) => owner === undefined || owner === account);
      // Without a list, a stream that does not respond may still exist.
      if (unlisted !== undefined)
        return { account: unlisted, stream, status: "failed", error: silentStream(stream, undefined) };
      const message = `stream "${name}" not found${where}${didYouMean(name, present)}`;
      const error = new RelightError("STREAM_NOT_FOUND", message, { context: { stream: name } });
      return { account: owner ?? accounts[0]?.account ?? "", stream, status: "failed", error };
    });
}

/** Reports the newly vanished streams. `maybeNotLoaded`: those that the server may merely have failed to load. */
export const vanishedSince = (
  vanished: readonly StreamEntry[],
  maybeNotLoaded?: ReadonlySet<string>,
): readonly Unexpected[] =>
  vanished
    .filter((entry) => wasPresent(entry) && !entry.isRestart)
    .map((entry) => {
      const { account, stream } = entry;
      if (needsOtherAccount(entry))
        return { account, stream, code: "vanished", text: unreachableText(account, entry.unreachable) };
      const warning = maybeNotLoaded?.has(keyOf({ account, stream })) ? `. ${loadFailureWarning}` : "";
      const text = `the stream no longer exists on the server. Its last backup was kept${warning}`;
      return { account, stream, code: "vanished", text };
    });
