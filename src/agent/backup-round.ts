import { serverIdsOf } from "../backup/follow/confirmed-servers.ts";
import type { Beside } from "../backup/follow/follower-options.ts";
import { largeBytes } from "../backup/follow/large-streams.ts";
import { knownStreamsOf } from "../backup/repository/account-streams.ts";
import {
  backupToRepository,
  type FailedAccount,
  type RepositoryBackup,
} from "../backup/repository/backup-to-repository.ts";
import type { KeptProgress } from "../backup/repository/kept-progress.ts";
import { asRelightError, RelightError } from "../errors.ts";
import { inEachAccount } from "../jetstream/accounts/in-each-account.ts";
import type { RepositoryFacts } from "../maintenance/overview/facts.ts";
import { streamsWithoutBackup } from "../maintenance/overview/new-streams.ts";
import { storedAccounts } from "../maintenance/overview/site-facts.ts";
import type { AgentScope } from "../repository/losses/unreachable-accounts.ts";
import { coverage, type Targets } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../repository/snapshots/shard.ts";
import type { AccountProbe, AgentAccount, AgentAccounts } from "./agent-accounts.ts";
import type { AgentContext, JobContext } from "./job-context.ts";
import { buildSiteSource, type RoundSite, selectSiteStreams } from "./site-round.ts";

export interface BackupRound extends AgentContext, Pick<JobContext, "confirmSite"> {
  readonly accounts: AgentAccounts;
  readonly repository: Repository;
  readonly facts: RepositoryFacts;
  readonly targets: Pick<Targets, "streams" | "exclude" | "expectPurges" | "expectDeletions" | "compareWithinMs">;
  /** Undefined: all streams. */
  readonly shard?: Shard | undefined;
  readonly parallel?: number | undefined;
  readonly tool: string;
  /** Set with all accounts. */
  readonly site?: RoundSite | undefined;
  /** Whether an account may still wait for its cluster to be well. */
  readonly mayWait: (account: AgentAccount) => boolean;
  /** Whether the first backup of a large stream is under way. */
  readonly isUnderWay: (stream: string) => boolean;
  /** Set if streams are followed meanwhile. */
  readonly beside?: Beside | undefined;
  readonly onKept?: ((kept: KeptProgress) => void) | undefined;
  /** Gets the covered streams and the confirmed servers of the accounts that answered, before any is backed up. */
  readonly onListed: (streams: ReadonlyMap<string, readonly string[]>, serverIds: readonly string[]) => Promise<void>;
}

export interface RoundResult {
  /** Undefined: every account waits. */
  readonly backup: RepositoryBackup | undefined;
  /** Accounts whose cluster is in trouble, and why. */
  readonly obstacles: ReadonlyMap<AgentAccount, readonly string[]>;
  /** Those of them that wait. */
  readonly waiting: ReadonlySet<AgentAccount>;
  /** Streams that need a run of their own, and how to begin it. */
  readonly large: readonly string[];
  readonly beginLarge: (beside: Beside | undefined) => Promise<RepositoryBackup>;
}

/** Accounts that are probed together. Issuing a user takes processor time, which counts against the others' timeouts. */
const concurrency = { named: 16, issued: 6 };

/**
 * Backs up accounts in one run. The snapshot records the accounts that cannot be reached. Accounts whose cluster is in
 * trouble wait. Throws what the repository throws, and CANCELLED.
 */
export async function backUpRound(due: readonly AgentAccount[], round: BackupRound): Promise<RoundResult> {
  const { repository, facts, targets, shard, tool, signal, clock, beside, onKept } = round;
  const probes: AccountProbe[] = [];
  const unreachable: FailedAccount[] = [...(round.site?.failed ?? [])];
  const obstacles = new Map<AgentAccount, readonly string[]>();
  const waiting = new Set<AgentAccount>();
  const listed = new Map<string, readonly string[]>();
  const isCovered = coverage(targets);
  const entries = Map.groupBy(facts.streams, ({ account }) => account);
  const knownStreams = streamsSeenByAgent(facts);
  const request = { accounts: due, concurrency: round.site ? concurrency.issued : concurrency.named };
  const { failed } = await inEachAccount(round, request, async (one) => {
    const probe = await round.accounts.probe({ signal, clock }, one, shard, (account) =>
      knownStreamsOf(account, entries.get(account) ?? [], { knownStreams, streams: targets.streams ?? undefined }),
    );
    if (probes.some(({ account }) => account === probe.account)) throw sameAccount(one, probe.account);
    const names = [
      ...probe.list.streams.map(({ config }) => config.name),
      ...probe.list.missing,
      ...(probe.list.others ?? []),
    ];
    listed.set(
      probe.account,
      names.filter((stream) => isCovered({ account: probe.account, stream })),
    );
    if (probe.obstacles.length > 0) obstacles.set(one, probe.obstacles);
    if (probe.obstacles.length > 0 && round.mayWait(one)) waiting.add(one);
    else probes.push(probe);
  });
  for (const { account: one, error } of failed) {
    unreachable.push({ account: one.name ?? one.label, error });
    const account = one.name ?? "";
    const seen = round.site?.streamsOf(account)?.filter((stream) => isCovered({ account, stream }));
    if (seen) listed.set(account, seen);
  }
  const sessions = probes.map(({ session }) => session);
  const serverIds = serverIdsOf(sessions);
  // The system account's server is the one that the snapshot names.
  const confirmSite = (): Promise<void> =>
    round.confirmSite((round.site && buildSiteSource(round.site, round.accounts, unreachable)) ?? sessions);
  await confirmSite();
  await round.onListed(listed, serverIds);
  const stored = new Set(facts.streams.map(keyOf));
  const { large, count, ...chosen } = chooseStreams(probes, targets, stored, shard);
  const { expectPurges, expectDeletions, compareWithinMs } = targets;
  const usual = {
    ...beside,
    tool,
    signal,
    clock,
    shard,
    expectPurges,
    expectDeletions,
    compareWithinMs,
    parallel: round.parallel,
    agent: agentScope(round),
    confirmSite,
    onKept,
  };
  const probedStreams = (account: string): readonly string[] => listed.get(account) ?? [];
  const run = (also: Partial<Parameters<typeof backupToRepository>[2]>): Promise<RepositoryBackup> =>
    backupToRepository(repository, sessions, {
      ...usual,
      knownStreams: probedStreams,
      allowEmpty: round.site !== undefined,
      ...also,
    });
  const fresh = large.filter((name) => !round.isUnderWay(name));
  const beginLarge: RoundResult["beginLarge"] = (own) => run({ ...own, signal, streams: fresh });
  const result = { obstacles, waiting, large: fresh, beginLarge };
  if (count === 0 && large.length > 0 && unreachable.length === 0) return { ...result, backup: undefined };
  if (probes.length + unreachable.length === 0) return { ...result, backup: undefined };
  const source = round.site && buildSiteSource(round.site, round.accounts, unreachable);
  if (round.site && source) {
    const tried = new Set([...probes, ...unreachable].map(({ account }) => account));
    const selection = selectSiteStreams(round.site, targets, { accounts: round.accounts.all, large, tried });
    return { ...result, backup: await backupToRepository(repository, source, { ...usual, ...selection }) };
  }
  try {
    // The run lists the streams again, and may find new ones that `chosen` does not name.
    return { ...result, backup: await run({ ...chosen, isCovered, unreachable }) };
  } catch (error) {
    signal.throwIfAborted();
    const failed = asRelightError(error);
    // Other failures are those of the repository.
    if (!ofServers.includes(failed.code)) throw error;
    // A run with a single account throws and writes no snapshot, so a second run records the failure.
    const account = probes[0]?.account ?? "";
    const backup = await backupToRepository(repository, [], {
      tool,
      signal,
      clock,
      shard,
      unreachable: [{ account, error: failed }],
    });
    return { ...result, backup };
  }
}

/** Undefined while an account has never answered, because it may be any of those that have backups. */
function agentScope({ accounts, site, facts, clock }: BackupRound): AgentScope | undefined {
  const names = accounts.all.flatMap(({ name }) => name ?? []);
  if (names.length < accounts.all.length) return undefined;
  return { accounts: site ? [...names, ...storedAccounts(facts.site, facts.streams)] : names, nowMs: clock.now() };
}

/** The streams of each account that the agent or the system account has seen, with or without a backup. Pure. */
function streamsSeenByAgent(facts: RepositoryFacts): (account: string) => readonly string[] {
  const surveyed = new Map(facts.site?.identities.map(({ identity, streams }) => [identity, streams]));
  const unsaved = Map.groupBy(streamsWithoutBackup(facts), ({ account }) => account);
  return (account) => [...(surveyed.get(account) ?? []), ...(unsaved.get(account) ?? []).map(({ stream }) => stream)];
}

const ofServers = [
  "NO_STREAMS",
  "TIMEOUT",
  "STREAM_OFFLINE",
  "CONNECTION_LOST",
  "PERMISSION_DENIED",
  "JETSTREAM_UNAVAILABLE",
  "API_ERROR",
];

/** Two unnamed accounts also count as the same, because nothing distinguishes them. */
function sameAccount(one: AgentAccount, account: string): RelightError {
  one.name = null;
  const message = account
    ? `account ${account} is configured more than once`
    : "cannot distinguish the accounts because the server does not report account names";
  return new RelightError("USAGE", message, {
    hint: "Configure each account only once. Run a separate agent for each unnamed account.",
  });
}

interface ChosenStreams {
  /** What one run backs up; undefined: everything but `exclude`. */
  readonly streams: readonly string[] | undefined;
  readonly exclude: readonly string[] | undefined;
  /** The number of streams in that run. */
  readonly count: number;
  /** Large streams that the repository does not have yet. */
  readonly large: readonly string[];
}

/** Names are "ACCOUNT/STREAM". Pure. */
export function chooseStreams(
  probes: readonly Pick<AccountProbe, "account" | "list">[],
  targets: Pick<Targets, "streams" | "exclude">,
  stored: ReadonlySet<string>,
  shard?: Shard,
): ChosenStreams {
  const isCovered = coverage(targets);
  const large: string[] = [];
  const others: string[] = [];
  const excluded: string[] = [];
  for (const { account, list } of probes) {
    for (const { config, state } of list.streams) {
      if (!isInShard({ account, stream: config.name }, shard)) continue;
      const key = keyOf({ account, stream: config.name });
      if (!isCovered({ account, stream: config.name })) excluded.push(key);
      else if (state.bytes > largeBytes && !stored.has(key)) large.push(key);
      else others.push(key);
    }
    for (const stream of list.missing.filter((stream) => isInShard({ account, stream }, shard)))
      (isCovered({ account, stream }) ? others : excluded).push(keyOf({ account, stream }));
  }
  const left = [...excluded, ...large];
  // Use the shorter list, because every stream is compared with each name in it.
  const isShort = others.length < left.length;
  return {
    streams: isShort ? others : undefined,
    exclude: isShort || left.length === 0 ? undefined : left,
    count: others.length,
    large,
  };
}
