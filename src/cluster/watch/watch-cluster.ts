import { asRelightError } from "../../errors.ts";
import { announcedServers } from "../../jetstream/connection/announced-servers.ts";
import type { Clock } from "../../system/clock.ts";
import { clockOf, throwIfCancelled } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { timestamp } from "../../system/timestamp.ts";
import { pause } from "../../system/until.ts";
import { type ClusterSession, observersOf } from "../apply/cluster-session.ts";
import { clusterStatus, vanishedStreams } from "../diagnose/cluster-status.ts";
import { mergeLedgerFile, readLedgerFile } from "../ledger/ledger-file.ts";
import { observeCluster } from "../observe/observe-cluster.ts";
import { ProbeHistory } from "../observe/probe-history.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { defaultThresholds, noWords, type PlanRequest } from "../plan/plan-request.ts";
import type { ClusterState, Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown } from "../state/known.ts";
import { emptyLedger, type Ledger } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import { Replacements } from "./replacements.ts";
import { noContacts, noteContacts } from "./server-contacts.ts";
import {
  type Proposal,
  proposalSignature,
  type WatchContext,
  type WatchEvent,
  type WatchRequest,
  type WatchSummary,
} from "./watch-request.ts";
import { WatchedBackups } from "./watched-backups.ts";
import { type WatchedThing, watchedChanges, watchedThings } from "./watched-states.ts";

/** The pause before a lost connection is tried again, in ms. */
const retryMs = 2_000;
/** The longest time until a new account is found, or one that could not be opened is tried again, in ms. */
const findAccountsMs = 30_000;

/**
 * Watches a cluster until the signal ends it. Reports every change and what could be done about it. With `auto`,
 * carries out what `mayActUnattended` allows. Adds what it sees to the ledger. A lost connection is reported and does
 * not end the watch.
 *
 * Throws for errors at the start: USAGE (the ledger belongs to another cluster), FILE_SYSTEM, BACKUP_NOT_FOUND,
 * BACKUP_INVALID, ARCHIVE_DAMAGED. Later errors are events.
 */
export async function watchCluster(request: WatchRequest, options: WatchContext): Promise<WatchSummary> {
  const watch = new Watch(request, options);
  await using _ = watch;
  return await watch.run();
}

class Watch implements AsyncDisposable {
  readonly #request: WatchRequest;
  readonly #options: WatchContext;
  readonly #backups: WatchedBackups;
  readonly #replacements: Replacements;
  readonly #clock: Clock;
  #connections: ClusterSession | null;
  readonly #history = new ProbeHistory();
  #contacts = noContacts;
  #things: readonly WatchedThing[] | null = null;
  #proposed = "";
  /** The client URLs that the cluster announced. The given servers may be the ones that die. */
  #told: readonly string[] = [];
  #lostAt: number | null = null;
  #probes = 0;
  #accountsFoundAt: number;
  readonly #troubles = new Set<string>();
  /** Why the ledger could not be written. Empty if it could. */
  #unwritten = "";
  /** Used if there is no ledger file. */
  #ledger: Ledger = emptyLedger;

  constructor(request: WatchRequest, options: WatchContext) {
    this.#request = request;
    this.#options = options;
    this.#clock = clockOf(options);
    this.#accountsFoundAt = this.#clock.monotonic();
    this.#connections = request.first;
    this.#backups = new WatchedBackups(
      options,
      request.backups,
      (text, hint) => this.#trouble(text, hint),
      request.repository,
    );
    this.#replacements = new Replacements(request, options);
  }

  async run(): Promise<WatchSummary> {
    const { signal } = this.#options;
    const seconds = stopwatch(this.#options);
    await this.#backups.open();
    let cutOff = false;
    while (!signal?.aborted) {
      const began = this.#clock.monotonic();
      try {
        const connections = await this.#open();
        if (connections !== null) cutOff = await this.#probe(connections);
        const next = connections === null ? retryMs : this.#request.intervalMs;
        await pause(this.#options, began + next - this.#clock.monotonic());
      } catch (error) {
        if (!signal?.aborted) throw error;
      }
    }
    return { probes: this.#probes, seconds: seconds(), recoveries: this.#replacements.outcomes, cutOff };
  }

  /** Returns the connections, and replaces them if they were closed for good. Null if no connection is possible now. */
  async #open(): Promise<ClusterSession | null> {
    if (this.#connections !== null) {
      const { system, account } = this.#connections;
      const told = announcedServers(system ?? account?.connection);
      if (told.length > 0) this.#told = told;
      if (!isClosed(this.#connections)) return this.#connections;
    }
    const closed = this.#connections;
    this.#connections = null;
    await closeQuietly(closed);
    try {
      this.#connections = await this.#request.open(this.#told);
    } catch (error) {
      if (this.#options.signal?.aborted) throw error;
      this.#lost(asRelightError(error).message);
    }
    return this.#connections;
  }

  /** Probes once and acts on it. Returns true if the watch was ended during a recovery. */
  async #probe(connections: ClusterSession): Promise<boolean> {
    const { system } = connections;
    const probe = await this.#observe(connections);
    this.#probes += 1;
    this.#contacts = noteContacts(this.#contacts, probe);
    if (isSilent(probe, connections)) {
      const { system: seen } = probe.sight;
      this.#lost(
        isUnknown(seen) && system ? (seen.detail ?? "no server is responding") : "JetStream is not responding",
      );
      return false;
    }
    this.#found();
    await this.#replacements.learn(system);
    const clusterState = this.#history.clusterState(probe);
    this.#history.add(probe);
    const ledger = await this.#remember(clusterState, system !== undefined);
    // Only a ledger in a file learns of `--accept`, which ends such a report.
    const vanished = ledger && this.#request.ledger !== null ? vanishedStreams(ledger, clusterState) : [];
    const status = clusterStatus(clusterState, ledger ?? undefined, vanished);
    const things = watchedThings(status);
    const changes = watchedChanges(this.#things, things);
    this.#things = things;
    const planned = await this.#planned(clusterState, ledger, system !== undefined);
    const proposal = planned && (await this.#propose(planned));
    const at = probe.takenAt;
    if (changes.length > 0) this.#say({ kind: "changed", at, changes });
    this.#say({ kind: "probed", status, clusterState, ledger, proposal });
    if (proposal === null || planned === null) return false;
    const signature = proposalSignature(proposal);
    if (signature !== this.#proposed) this.#say({ kind: "proposed", at, proposal });
    this.#proposed = signature;
    const acted = await this.#replacements.actOn(proposal, planned, connections, {
      contacts: this.#contacts,
      backups: this.#backups.paths,
    });
    if (acted === null) return false;
    this.#history.clear();
    return acted.status === "cancelled";
  }

  /** Looks for new accounts now and then, and at once if a connection is closed or a probe shows streams of one. */
  async #observe(connections: ClusterSession): Promise<Probe> {
    const { signal, clock } = this.#options;
    const earlier = this.#history.last && withoutRemoved(this.#history.last);
    const ledger = await this.#recall();
    const observe = (): Promise<Probe> =>
      observeCluster({ ...observersOf(connections), ledger, earlier, brief: earlier !== undefined, signal, clock });
    const { findAccounts, others } = connections;
    if (!findAccounts) return await observe();
    const isDue = this.#clock.monotonic() >= this.#accountsFoundAt + findAccountsMs;
    if (isDue || others.some(({ api }) => api.connection.isClosed())) await this.#findAccounts(findAccounts);
    const probe = await observe();
    const tried = new Set([
      probe.sight.account,
      ...probe.sight.others,
      ...(probe.sight.unopened ?? []).map(({ account }) => account),
    ]);
    if (probe.accounts.every(({ name }) => tried.has(name))) return probe;
    await this.#findAccounts(findAccounts);
    return await observe();
  }

  async #findAccounts(findAccounts: () => Promise<void>): Promise<void> {
    this.#accountsFoundAt = this.#clock.monotonic();
    await findAccounts().catch((error: unknown) => {
      throwIfCancelled(this.#options);
      const { message, hint } = asRelightError(error);
      this.#trouble(`failed to discover new accounts: ${message}`, hint);
    });
  }

  /** The ledger before a probe. What is wrong with its file is reported after the probe. */
  async #recall(): Promise<Ledger | undefined> {
    const { ledger, keeper } = this.#request;
    return ledger === null
      ? ((await keeper?.read()) ?? this.#ledger)
      : await readLedgerFile(ledger).catch(() => undefined);
  }

  /** Without the system account, the cluster state is incomplete and must not be added to the ledger. */
  async #remember(clusterState: ClusterState, asSystem: boolean): Promise<Ledger | null> {
    if (!asSystem) return null;
    const { ledger, keeper } = this.#request;
    if (ledger === null) {
      this.#ledger = (await keeper?.merge(clusterState)) ?? mergeLedger(this.#ledger, clusterState);
      return this.#ledger;
    }
    try {
      const merged = await mergeLedgerFile(ledger, clusterState);
      this.#unwritten = "";
      return merged;
    } catch (error) {
      if (this.#probes === 1) throw error;
      const { message, hint } = asRelightError(error);
      if (message !== this.#unwritten)
        this.#say({ kind: "trouble", at: timestamp(this.#options), text: message, hint });
      this.#unwritten = message;
      return null;
    }
  }

  /** The input for a plan. Null if no plan is possible yet. */
  async #planned(clusterState: ClusterState, ledger: Ledger | null, asSystem: boolean): Promise<PlanRequest | null> {
    if (clusterState.earlier === null || ledger === null || !asSystem) return null;
    return {
      clusterState,
      ledger,
      backups: await this.#backups.backups(clusterState.later),
      words: noWords,
      thresholds: { ...defaultThresholds, goneAfterMs: this.#request.goneAfterMs },
      now: timestamp(this.#options),
    };
  }

  async #propose(planned: PlanRequest): Promise<Proposal> {
    const plan = planCluster(planned);
    // The backups are read again only while they may be needed.
    this.#backups.wanted = plan.steps.length > 0;
    return { plan, unasked: await this.#replacements.judge(plan, planned, this.#contacts) };
  }

  #lost(reason: string): void {
    if (this.#lostAt !== null) return;
    this.#lostAt = this.#clock.monotonic();
    this.#say({ kind: "lost", at: timestamp(this.#options), reason });
  }

  #found(): void {
    if (this.#lostAt === null) return;
    const seconds = (this.#clock.monotonic() - this.#lostAt) / 1000;
    this.#lostAt = null;
    this.#say({ kind: "back", at: timestamp(this.#options), seconds });
  }

  /** Reports each problem once, since the backups are read repeatedly. */
  #trouble(text: string, hint: string): void {
    if (this.#troubles.has(text)) return;
    this.#troubles.add(text);
    this.#say({ kind: "trouble", at: timestamp(this.#options), text, hint });
  }

  #say(event: WatchEvent): void {
    this.#options.onEvent?.(event);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await closeQuietly(this.#connections);
  }
}

/** A probe reports the silent servers of the one before it, and so would miss a removed server for ever. Pure. */
function withoutRemoved(probe: Probe): Probe {
  const { meta, servers } = probe;
  if (!isKnown(meta) || meta.leader === null || !isKnown(meta.peers)) return probe;
  const members = new Set(meta.peers.map(({ peer }) => peer));
  return { ...probe, servers: servers.filter(({ answers, peer }) => answers !== false || members.has(peer)) };
}

/** Closing a closed connection may throw. */
async function closeQuietly(connections: ClusterSession | null): Promise<void> {
  try {
    await connections?.[Symbol.asyncDispose]();
  } catch {}
}

/** True if a connection was closed for good. One that is reconnecting is not closed. */
function isClosed({ system, account }: ClusterSession): boolean {
  return system?.isClosed() === true || account?.connection.isClosed() === true;
}

/** True if nobody answers on these connections. Either the connection is lost or the cluster is. */
function isSilent({ sight, accounts }: Probe, { system }: ClusterSession): boolean {
  if (system) return !isKnown(sight.system);
  return accounts.every(({ inventory }) => !isKnown(inventory));
}
