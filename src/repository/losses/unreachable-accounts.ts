// A backup notices a deleted stream in the list of its account. If the account itself is replaced, nobody lists it any
// more. These rules find such accounts, so that their streams are recorded as lost like any others that vanish.
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { hourMs } from "../../time/duration.ts";
import type { StreamEntry, UnreachableAccount } from "../snapshots/snapshot.ts";

type AccountEntry = Pick<StreamEntry, "account" | "takenAt" | "logins" | "unreachable">;

/** The accounts that a run has connected to, each with the `logins` of its session. */
export type ReachedAccounts = ReadonlyMap<string, readonly string[]>;

/** Set in the runs of the agent, or of a configuration file. `accounts`: all that it has, also those that the run leaves out. */
export interface AgentScope {
  readonly accounts: readonly string[];
  readonly nowMs: number;
  /** Identifies the file of a `relight backup`. Unlike an agent, it answers only for the accounts that it has backed up. */
  readonly file?: string | undefined;
}

/** The RPO of backups that no agent makes. Most of them run every day. */
export const usualLossMs = 25 * hourMs;

/** Among `logins`, it says that an agent was responsible for the account. */
const agentLogin = "agent";
const fileLoginPrefix = "file ";

const ownerLogin = ({ file }: AgentScope): string => (file === undefined ? agentLogin : fileLoginPrefix + file);
const isOwnerLogin = (login: string): boolean => login === agentLogin || login.startsWith(fileLoginPrefix);

/** Servers before 2.10 do not report the account. */
const isUnnamed = (identity: string): boolean => splitIdentity(identity).account === "";

/**
 * The backed-up accounts that nothing leads to any more. That a run has left an account out proves nothing, because
 * each account may have its own cron job. Pure.
 */
export function findUnreachableAccounts(
  entries: readonly AccountEntry[],
  reached: ReachedAccounts,
  agent?: AgentScope,
): ReadonlyMap<string, UnreachableAccount> {
  const byAccount = Map.groupBy(entries, ({ account }) => account);
  const newAccounts = [...reached.keys()].filter((account) => !byAccount.has(account));
  const classify = (account: string, ofAccount: readonly AccountEntry[]): UnreachableAccount | undefined => {
    if (reached.has(account) || agent?.accounts.includes(account)) return undefined;
    // After an upgrade or a change of permissions, the same account has gained or lost its name.
    const comparable = [...reached].filter(([other]) => isUnnamed(other) === isUnnamed(account));
    if (comparable.length === 0) return undefined;
    const logins = new Set(ofAccount.flatMap((entry) => entry.logins ?? []));
    const [successor] = comparable.find(([, used]) => used.some((login) => logins.has(login))) ?? [];
    if (successor !== undefined) return { cause: "redirected", successor };
    if (!agent) return undefined;
    const hasRecentBackup = ofAccount.some(({ takenAt }) => agent.nowMs - Date.parse(takenAt) <= usualLossMs);
    const isResponsible = logins.has(ownerLogin(agent)) || (!hasRecentBackup && agent.file === undefined);
    if (!isResponsible) return undefined;
    const known = ofAccount.find(({ unreachable }) => unreachable)?.unreachable;
    return known ?? { cause: "unconfigured", successor: newAccounts.length === 1 ? newAccounts[0] : undefined };
  };
  const unreachable = new Map<string, UnreachableAccount>();
  for (const [account, ofAccount] of byAccount) {
    const finding = classify(account, ofAccount);
    if (finding) unreachable.set(account, finding);
  }
  return unreachable;
}

/** Records in a snapshot's entries how the run has reached their accounts. `previous`: the last backups. Pure. */
export function withLogins(
  entries: readonly StreamEntry[],
  previous: Iterable<StreamEntry>,
  { reached, agent }: { readonly reached: ReachedAccounts; readonly agent?: AgentScope | undefined },
): readonly StreamEntry[] {
  const previousByAccount = Map.groupBy(previous, ({ account }) => account);
  const loginsOf = (account: string): readonly string[] => {
    const before = previousByAccount.get(account) ?? [];
    const known = before.find(({ logins }) => logins)?.logins ?? [];
    // A manual backup leaves the agent or the file responsible, unless that has given the account up.
    const owner = before.some(({ unreachable }) => unreachable) ? undefined : known.find(isOwnerLogin);
    const nextOwner = agent && (owner !== agentLogin || agent.file === undefined) ? ownerLogin(agent) : owner;
    const used = reached.get(account) ?? [];
    const logins = used.length > 0 ? used : known.filter((login) => !isOwnerLogin(login));
    return nextOwner === undefined ? logins : [...logins, nextOwner];
  };
  const loginsByAccount = new Map([...reached.keys()].map((account) => [account, loginsOf(account)]));
  return entries.map((entry) => {
    const logins = loginsByAccount.get(entry.account);
    if (!logins) return entry;
    const { logins: _outdated, unreachable: _ended, ...plain } = entry;
    return logins.length > 0 ? { ...plain, logins } : plain;
  });
}

/** Leaves out the backups from before the server reported account names, if their streams have newer ones. Pure. */
export function withoutUnnamedDuplicates<Entry extends Pick<StreamEntry, "account" | "stream" | "takenAt">>(
  entries: readonly Entry[],
): readonly Entry[] {
  if (!entries.some(({ account }) => isUnnamed(account))) return entries;
  const byName = Map.groupBy(entries, ({ stream }) => stream);
  const isSuperseded = ({ account, stream, takenAt }: Entry): boolean =>
    isUnnamed(account) &&
    (byName.get(stream) ?? []).some((other) => !isUnnamed(other.account) && other.takenAt > takenAt);
  return entries.filter((entry) => !isSuperseded(entry));
}

/** The account that has replaced an unreachable one. With `reached`, no backup need have recorded that. Pure. */
export function successorOf(
  entries: readonly AccountEntry[],
  account: string | null,
  reached: ReachedAccounts = new Map(),
): string | undefined {
  const backups = entries.filter((entry) => entry.account === account);
  const [current] = findUnreachableAccounts(backups, reached).values();
  return (current ?? backups.find(({ unreachable }) => unreachable)?.unreachable)?.successor;
}

/** A sentence without its full stop. Pure. */
export function unreachableText(account: string, { cause, successor }: UnreachableAccount): string {
  const reasons: Readonly<Record<UnreachableAccount["cause"], string>> = {
    redirected: `its credentials now lead to account ${successor}`,
    unconfigured: "the configuration has no credentials for it",
    removed: "the servers no longer have it",
  };
  return `account ${account} can no longer be reached: ${reasons[cause]}`;
}
