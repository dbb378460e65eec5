import { brokenObjectWarnings, objectListFor } from "../archive/read/bucket-content.ts";
import { type ArchivedMessage, copiedMessages } from "../archive/read/message-source.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { identifySite } from "../backup/site/identify-site.ts";
import { stayWithSite } from "../backup/site/stay-with-site.ts";
import { RelightError } from "../errors.ts";
import { hintText } from "../hints/hint.ts";
import { commandText } from "../hints/shell-command.ts";
import { systemLoginOf, withSystemAccount } from "../jetstream/accounts/with-system-account.ts";
import { openSettingsSession } from "../jetstream/connection/connect.ts";
import {
  type ConnectionFlags,
  resolveConnectionSettings,
} from "../jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../jetstream/session.ts";
import { readPolicy } from "../maintenance/retention/read-policy.ts";
import type { RequestedPolicy } from "../maintenance/retention/resolve-policy.ts";
import { recordOperation } from "../repository/history/operation.ts";
import { isSiteName } from "../repository/known-site.ts";
import { LocationTrust } from "../repository/location-trust.ts";
import type { Unlock } from "../repository/packs/keys.ts";
import { Repository } from "../repository/repository.ts";
import { forgetSnapshots } from "../repository/retention/forget.ts";
import { checkPolicy } from "../repository/retention/policy.ts";
import { pruneSites } from "../repository/retention/prune.ts";
import { pickSite, pickSites } from "../repository/sites/pick-sites.ts";
import { doubtAbout, questionHint, questionText } from "../repository/sites/site-questions.ts";
import { untilMoved } from "../repository/sites/until-moved.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import type { StreamEntry, Unexpected } from "../repository/snapshots/snapshot.ts";
import { storeAsOf } from "../repository/store/store-as-of.ts";
import { openStore, type StoreSettings } from "../repository/store/store-kinds.ts";
import type { Damage } from "../repository/verify/findings.ts";
import { verifySites } from "../repository/verify/verify-repository.ts";
import { chooseSites, newerSiteText, newerText } from "../restore/choose/choose-sites.ts";
import { findMissingBackups, missingBackupsText } from "../restore/choose/missing-backups.ts";
import { type PlainLossReport, plainReport } from "../restore/plan/loss-report.ts";
import { restoreFromRepository } from "../restore/restore-from-repository.ts";
import type { RestoreEvent } from "../restore/restore-sources.ts";
import { beginExport } from "../source/begin-export.ts";
import { readChosenStates } from "../source/choose-state.ts";
import { streamSource } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";
import { checkOptions } from "../system/check-options.ts";
import { optionsOf, serverSettings } from "./option-types.ts";

/** The credentials for a repository: a password or secret age keys. An unencrypted repository needs neither. */
export interface OpenOptions extends Unlock, StoreSettings {
  /** Opens a bucket with versions as it was at this time, read-only. */
  readonly asOf?: Date | undefined;
  /** Which site is meant. Default: that of the servers, or the only one. */
  readonly site?: string | undefined;
}

/** "latest", the id of a snapshot or a unique part of it, or a time as the commands take it: "10m ago". */
export type Moment = Date | string;

export interface BackupOptions {
  /** A user of the system account, to tell streams that failed to load from deleted ones. */
  readonly system?: ConnectionFlags | undefined;
  /** Default: all streams of the account. */
  readonly streams?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
  /** Streams that are purged on purpose: that is not reported as a loss. */
  readonly expectPurges?: readonly string[] | undefined;
  /** Streams that are deleted on purpose. A confirmed deletion is not a loss, and the backups expire. */
  readonly expectDeletions?: readonly string[] | undefined;
  /** Every stored message is compared with the server once in this time. Default: a week. 0: in this backup. */
  readonly compareWithinMs?: number | undefined;
  /** Write again at once what is stored beside deleted messages. Otherwise that happens within `compareWithinMs`. */
  readonly repack?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface BackupRun {
  /** The id of the new snapshot. */
  readonly snapshot: string;
  /** The site that the servers are. */
  readonly site: string;
  /** Set if two sets of servers claim one site. The backup is stored, and a person has to decide. */
  readonly undecided?: { readonly text: string; readonly hint: string } | undefined;
  /** How many bytes the backup added to the repository. */
  readonly addedBytes: number;
  /** Streams that failed, vanished, or diverged from their last backup. Their earlier backups are kept. */
  readonly unexpected: readonly Unexpected[];
  /** Streams that were due for a repack, and still need packs with deleted messages. */
  readonly notRepacked: readonly { readonly account: string; readonly stream: string; readonly text: string }[];
}

/** A stream at the time of its backup. */
export type StreamBackup = Pick<
  StreamEntry,
  "account" | "stream" | "messages" | "lastSequence" | "takenAt" | "vanishedAt"
>;

export interface ReadOptions {
  /** Default: "latest". */
  readonly at?: Moment | undefined;
  /** Called for each way in which the result may differ from the stream at that moment. */
  readonly onWarning?: ((warning: { readonly stream: string; readonly text: string }) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface RestoreOptions extends ReadOptions {
  /** A user of the system account. With it, a stream that failed to load is not overwritten: STREAM_NOT_LOADED. */
  readonly system?: ConnectionFlags | undefined;
  /** Names such as "ORDERS" or "APP/ORDERS". Default: all streams. */
  readonly streams?: readonly string[] | undefined;
  /** A new name for the restored stream. Exactly one stream must be selected. */
  readonly as?: string | undefined;
  /**
   * Called at the end with what is back, what is only in a backup, and what is in no backup, also if some streams have
   * failed. Not called with `as`. Its commands lack the flags for the repository and the server.
   */
  readonly onLossReport?: ((report: PlainLossReport) => void) | undefined;
}

export interface DeletionOptions {
  /** Return what would be deleted, and change nothing. */
  readonly dryRun?: boolean | undefined;
}

/** An open repository. A call throws USAGE for an unknown option or a wrong value, before it changes anything. */
export class BackupRepository {
  readonly #repository: Repository;
  readonly #site: string | undefined;
  readonly #trust: LocationTrust;

  constructor(repository: Repository, trust: LocationTrust, site?: string) {
    this.#trust = trust;
    this.#repository = repository;
    this.#site = site;
  }

  /** Throws SITE_UNCLEAR, SITE_NOT_FOUND. */
  async #oneSite(at: Moment): Promise<Repository> {
    return this.#repository.ofSite(await pickSite(this.#repository, { site: this.#site, ...momentOf(at) }));
  }

  async #sites(): Promise<readonly Repository[]> {
    return (await pickSites(this.#repository, { site: this.#site })).map((site) => this.#repository.ofSite(site));
  }

  /**
   * Backs up streams of an account. A failed stream is listed in `unexpected`, and does not stop the others.
   *
   * Throws CONNECT_FAILED, AUTH_FAILED, NO_STREAMS, SITE_MISMATCH, SITE_CHANGED, CANCELLED and the store's errors. Throws
   * NOT_ENCRYPTED if the repository was opened with a key that it does not need, and REPOSITORY_CHANGED if this host
   * has written to another repository at that location.
   */
  async backup(server: ConnectionFlags, options: BackupOptions = {}): Promise<BackupRun> {
    checkOptions("backup() options", options, optionsOf.backup);
    await this.#trust.admit(this.#repository);
    await using session = await connectTo(server, options);
    const { site, sites } = await identifySite(options, this.#repository, session, { name: this.#site });
    const own = this.#repository.ofSite(site);
    const { snapshot, repack } = await backupToRepository(untilMoved(own), session, {
      ...options,
      tool,
      confirmSite: () => stayWithSite(options, own, session, { name: this.#site }),
    });
    const { id, addedBytes, unexpected } = snapshot;
    const claim = doubtAbout(sites, site);
    const undecided = claim && { text: questionText(claim), hint: hintText(questionHint(claim)) };
    return {
      snapshot: id,
      site: site.name,
      addedBytes,
      unexpected,
      notRepacked: repack.left,
      ...(undecided && { undecided }),
    };
  }

  /** The backup runs, oldest first. */
  async snapshots(): Promise<readonly { readonly id: string; readonly time: Date }[]> {
    const names = (await Array.fromAsync(await this.#sites(), (site) => site.withSetAside.snapshots())).flat();
    return names.map(({ id, time }) => ({ id, time })).sort((a, b) => Number(a.time) - Number(b.time));
  }

  /** Lists the streams at a moment, including those that had vanished by then. Throws SNAPSHOT_NOT_FOUND. */
  async streams(at: Moment = "latest"): Promise<readonly StreamBackup[]> {
    const states = await readChosenStates(await this.#oneSite(at), momentOf(at));
    return [...states.values()].map(
      ({
        entry: {
          record: _record,
          packs: _packs,
          beforeLosses: _pinned,
          losses: _losses,
          auditedUntil: _audited,
          isSafety: _safety,
          ...entry
        },
      }) => entry,
    );
  }

  /**
   * Yields the messages of a stream in ascending order.
   * Throws STREAM_NOT_FOUND, SNAPSHOT_NOT_FOUND, WRONG_KEY, REPOSITORY_DAMAGED, CANCELLED.
   */
  async *readMessages(stream: string, options: ReadOptions = {}): AsyncGenerator<ArchivedMessage> {
    checkOptions("readMessages() options", options, optionsOf.read);
    const { at = "latest", signal, onWarning } = options;
    const repository = await this.#oneSite(at);
    const states = await selectStreams(repository, { ...momentOf(at), streams: [stream] });
    // The caller may stop iterating at any time, so the entry cannot wait for the end.
    await recordOperation({ kind: "export" }, () => beginExport(repository, states, "Read messages"));
    for (const state of states) {
      const { read, config, warnings } = await streamSource(repository, state);
      const warn = (text: string): void => onWarning?.({ stream: state.entry.stream, text });
      warnings.forEach(warn);
      const objects = onWarning && objectListFor(config);
      for await (const messages of copiedMessages(read, { signal })) {
        for (const message of messages) objects?.add(message);
        yield* messages;
      }
      brokenObjectWarnings(objects?.objects()).forEach(warn);
    }
  }

  /**
   * Restores streams and compares them with the repository. The streams must not exist on the server.
   *
   * If a stream fails, the others are still restored, and its error is thrown. Also throws CONNECT_FAILED, AUTH_FAILED,
   * CANCELLED and the errors of `readMessages`.
   */
  async restore(server: ConnectionFlags, options: RestoreOptions = {}): Promise<void> {
    checkOptions("restore() options", options, optionsOf.restore);
    await recordOperation({ kind: "restore" }, () => this.#restore(server, options));
  }

  async #restore(server: ConnectionFlags, options: RestoreOptions): Promise<void> {
    const { at = "latest", streams = [], as, signal, onWarning } = options;
    await using session = await connectTo(server, options);
    const request = { site: this.#site, snapshot: momentOf(at).snapshot };
    const { repository, route } = await chooseSites({ signal }, this.#repository, session, request);
    if (route?.newer) onWarning?.({ stream: "", text: newerText(route.from, route.newer) });
    for (const newer of route?.newerSites ?? []) {
      const hint = `To restore that site's backups, open the repository with { site: "${newer.site}" }`;
      onWarning?.({ stream: "", text: `${newerSiteText(route?.from ?? "", newer)}. ${hint}` });
    }
    for (const claim of route?.questions ?? []) onWarning?.({ stream: "", text: questionText(claim) });
    const backups = { ...momentOf(at), purpose: "restore", streams } as const;
    const missing = await findMissingBackups(repository, backups);
    if (missing.length > 0) onWarning?.({ stream: "", text: missingBackupsText(missing) });
    let firstStream = "";
    const onEvent = (event: RestoreEvent): void => {
      if (event.kind === "unrecorded") onWarning?.({ stream: firstStream, text: event.warning });
    };
    const restored = await restoreFromRepository({ signal, onEvent }, session, repository, {
      backups,
      options: {
        choices: { ifExists: "fail", as },
        accountChoice: "flag",
        logins: async () => ({ users: [{ label: "server", settings: () => resolveConnectionSettings(server) }] }),
        tool,
      },
      onChosen: ({ states }) => {
        firstStream = states[0]?.entry.stream ?? "";
        if (as === undefined || states.length === 1) return;
        throw new RelightError("USAGE", `"as" requires exactly one stream, but ${states.length} are selected`, {
          hint: "Specify a single stream in `streams`.",
        });
      },
    });
    const { results, lossReport } = restored;
    const expired = restored.expired.map(keyOf);
    for (const { stream, plan } of results) for (const text of plan?.warnings ?? []) onWarning?.({ stream, text });
    if (lossReport) options.onLossReport?.(plainReport(lossReport, commandText));
    for (const result of results) if ("error" in result) throw result.error;
    if (expired.length === 0) return;
    const message = `the backups of ${expired.join(", ")} have expired; the other streams were restored`;
    throw new RelightError("BACKUP_EXPIRED", message, { context: { streams: expired } });
  }

  /**
   * Checks the catalogue for damage. With `readData`, it also checks every message. If it finds none, but could not read
   * everything, it throws OBJECT_ARCHIVED or the store's error. Damage that a person has accepted is left out.
   */
  async verify(
    options: { readonly readData?: boolean; readonly signal?: AbortSignal } = {},
  ): Promise<readonly Damage[]> {
    checkOptions("verify() options", options, optionsOf.verify);
    const { readData = false, signal } = options;
    const { damages, unavailable: [first] = [] } = await verifySites(await this.#sites(), {
      share: readData ? 1 : 0,
      signal,
    });
    // An empty list must mean that all is well.
    if (first && damages.length === 0) throw new RelightError(first.code, first.text, { hint: first.hint });
    return damages;
  }

  /**
   * Removes the backups that the policy does not keep, and returns the ids of the snapshots that were deleted entirely.
   * The last backup of every stream stays. So does what a stream's configured retention keeps, unless `streams` names it.
   */
  async forget(policy: RequestedPolicy, options: DeletionOptions = {}): Promise<readonly string[]> {
    checkOptions("forget() options", options, optionsOf.deletion);
    checkPolicy(policy);
    if ("atLeast" in policy) throw new RelightError("USAGE", 'unknown key "atLeast" in the retention policy');
    // Resolve the names in all sites first, so that an error leaves every site unchanged.
    const sites = await Array.fromAsync(await this.#sites(), async (site) => ({
      site,
      resolved: (await readPolicy(site, policy))?.policy ?? policy,
    }));
    const decisions = (
      await Array.fromAsync(sites, ({ site, resolved }) => forgetSnapshots(site, resolved, options))
    ).flat();
    return decisions.filter(({ reasons }) => reasons.length === 0).map(({ snapshot }) => snapshot.id);
  }

  /** Deletes data that no snapshot has needed for a day. Returns the number of bytes freed. Throws LOCKS_NOT_RENEWED. */
  async prune(options: DeletionOptions = {}): Promise<number> {
    checkOptions("prune() options", options, optionsOf.deletion);
    const { deleted, trimmed, lockFailure, writeFailure } = await pruneSites(await this.#sites(), options);
    if (writeFailure) throw writeFailure;
    if (lockFailure) throw lockFailure;
    return deleted.bytes + (trimmed?.freed.bytes ?? 0);
  }
}

/**
 * Opens a repository that `relight init` has made. `place` is what `--repository` takes.
 *
 * Throws USAGE, REPOSITORY_NOT_FOUND, WRONG_KEY, REPOSITORY_DAMAGED, STORE_FAILED, STORE_DENIED and BUCKET_NOT_FOUND.
 */
export async function openRepository(place: string, options: OpenOptions = {}): Promise<BackupRepository> {
  checkOptions("openRepository() options", options, optionsOf.open);
  const store = await openStore(place, options);
  if (options.site !== undefined && !isSiteName(options.site)) {
    throw new RelightError("USAGE", `invalid site name "${options.site}"`, {
      hint: 'Use letters, digits, ".", "_" and "-".',
    });
  }
  const repository = await Repository.open(options.asOf ? storeAsOf(store, options.asOf) : store, options);
  const requiresEncryption = Boolean(options.password || options.identities?.length);
  const trust = await LocationTrust.at(place, options, { requiresEncryption });
  repository.location = trust.location;
  const hasAgeKey = Boolean(options.identities?.length);
  repository.keyRing.guardMessages(() => trust.admitForRestore(repository, { hasAgeKey }));
  return new BackupRepository(repository, trust, options.site);
}

/** The tool name that is recorded in snapshots. */
const tool = "relight/repository";

async function connectTo(
  server: ConnectionFlags,
  { signal, system }: Pick<BackupOptions, "signal" | "system">,
): Promise<Session> {
  checkOptions("the connection settings", server, serverSettings);
  if (system !== undefined) checkOptions("the system account settings", system, serverSettings);
  const login = systemLoginOf({ system: system && resolveConnectionSettings(system) });
  return withSystemAccount(await openSettingsSession(resolveConnectionSettings(server), { signal }), login);
}

const momentOf = (at: Moment): { readonly snapshot: string; readonly at?: Date } =>
  typeof at === "string" ? { snapshot: at } : { snapshot: "latest", at };
