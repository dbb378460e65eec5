import { asRelightError, RelightError } from "../../errors.ts";
import { auditSubject, hasOwnAudit } from "../../jetstream/advisory-subjects.ts";
import { auditTickMs } from "../../jetstream/audit-subscription.ts";
import type { AuditedRequest } from "../../jetstream/decode-audit.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { purgeDetectionOff } from "../../jetstream/purge-detection-text.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import { recordAuditEvents } from "../../repository/reports/audit-events.ts";
import type { Repository } from "../../repository/repository.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Clock } from "../../system/clock.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { shortNameList } from "../../text/text.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";
import type { NamedSession } from "../repository/named-accounts.ts";
import { AuditOutbox } from "./audit-outbox.ts";
import { AuditedAccount } from "./audited-account.ts";
import { AuditedStream, type StateAfterEvents } from "./audited-stream.ts";
import type { AuditedSnapshots, Named } from "./follower-options.ts";
import { LeafGate } from "./leaf-gate.ts";
import type { WaitingStream } from "./waiting-snapshots.ts";

export interface AuditListenerOptions {
  readonly clock: Clock;
  /** Subscribe also in accounts with leaf node connections. */
  readonly isForced: boolean;
  /** The time by the store's clock. */
  readonly now: () => Date;
  /** The open sessions. They may change at any time. */
  readonly sessions: () => readonly NamedSession[];
  /** Whether this process backs up the stream. */
  readonly isCovered: (stream: Named) => boolean;
  readonly expectsPurges: (stream: Named) => boolean;
  /** Whether the stream has a backup, and has not been reported as deleted. */
  readonly hasBackup: (stream: Named) => boolean;
  /** Called at most once for a missing permission, and rarely otherwise. Backups are not affected. */
  readonly onWarning: (warning: RelightError) => void;
  /** Called when purge detection is on again after a warning that it was off. */
  readonly onResumed: (text: string) => void;
}

/** Whether purge detection is on, or why it is off. */
type Detection = "on" | "linked" | "suspected";

interface TrackedStream extends Named {
  readonly audited: AuditedStream;
  /** Stays true when a backup notices the deletion before its event is checked. */
  hadBackup: boolean;
  isChecking: boolean;
}

/** A stream's first backup may be about to finish, so the events of streams without one are kept briefly. */
const maxStreamsWithoutBackup = 1_000;
const maxConcurrentChecks = 64;
/** Limits the API requests for streams whose purges look small. */
const maxRoutineChecksPerTick = 4;
/** A follower's own snapshot waits at most this long for an event to be recorded. */
const maxRecordingMs = 2_000;
const overloadWarningMs = 3_600_000;
/** A backup waits at most this long for the first probes for leaf nodes. */
const maxProbeWaitMs = 3_000;
const shutdownMs = { checks: 1_000, total: 4_000 };

/** Buckets and MQTT purge as part of their normal operation. */
const purgesRoutinely = (stream: string): boolean => /^(?:KV|OBJ)_/.test(stream) || isMqttStream(stream);

/**
 * Records the large purges and the deletions that the servers' audit events report, and lists the streams that need a
 * backup because of them. It only reads from NATS.
 */
export class AuditListener implements AuditedSnapshots {
  readonly #options: AuditListenerOptions;
  readonly #outbox: AuditOutbox;
  readonly #accounts = new Map<string, AuditedAccount>();
  /** By account. A gate outlives the account's sessions, so that a reconnect does not end its hold-down. */
  readonly #gates = new Map<string, { readonly gate: LeafGate; reported: Detection }>();
  /** By "ACCOUNT/STREAM". */
  readonly #streams = new Map<string, TrackedStream>();
  readonly #checks = new Set<Promise<void>>();
  #streamsWithoutBackup = 0;
  #hasWarnedOfPermission = false;
  #warnedOfOverloadAt = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(repository: Repository, options: AuditListenerOptions) {
    this.#options = options;
    this.#outbox = new AuditOutbox({
      clock: options.clock,
      write: (events) => recordAuditEvents(repository, events),
      onFailure: (thrown) => {
        const { code, message, hint } = asRelightError(thrown);
        options.onWarning(new RelightError(code, `failed to record a purge or deletion: ${message}`, { hint }));
      },
    });
  }

  /** The streams with recorded events that no backup has checked yet. */
  get waiting(): readonly WaitingStream[] {
    return this.#outbox.waiting;
  }

  isRecording(key: string): boolean {
    const tracked = this.#streams.get(key);
    if (!tracked?.hadBackup || this.#isStopped) return false;
    const { audited } = tracked;
    if (this.#options.clock.monotonic() - audited.burstStartedAt > maxRecordingMs) return false;
    return (audited.hasUncheckedEvents && audited.isUrgent) || this.#outbox.isQueued(key);
  }

  /** Call it after each backup. `began`: before its run, by the monotonic clock. */
  learn(backup: RepositoryBackup, began: number): void {
    this.#outbox.learn(backup, began);
  }

  /** Listens until the signal is aborted, and then records the pending events. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      this.#updateAccounts();
      for (const account of this.#accounts.values()) account.tick(this.#accounts.size);
      this.#reportDetection();
      this.#beginDueChecks();
      this.#outbox.tick();
      await clock.sleep(auditTickMs, signal);
    }
    this.#isStopped = true;
    for (const account of this.#accounts.values()) account.close();
    await endsWithin(this.#flush(), shutdownMs.total, { clock });
  }

  /** Subscribes on new sessions where that is safe. Await it before a backup, so that no purge falls between the two. */
  async subscribe(): Promise<void> {
    this.#updateAccounts();
    const probes = [...this.#accounts.values()].map(({ firstProbe }) => firstProbe);
    await endsWithin(Promise.all(probes), maxProbeWaitMs);
  }

  #updateAccounts(): void {
    if (this.#isStopped) return;
    const sessions = this.#options.sessions().filter(({ session }) => hasOwnAudit(session.api.prefix));
    const current = new Map(sessions.map(({ account, session }) => [account, session]));
    for (const [account, audited] of this.#accounts) {
      if (current.get(account)?.api === audited.session.api) continue;
      audited.close();
      this.#accounts.delete(account);
    }
    for (const [account, session] of current) {
      if (this.#accounts.has(account)) continue;
      const audited = new AuditedAccount(
        { account, session },
        {
          clock: this.#options.clock,
          gate: this.#options.isForced ? undefined : this.#gateOf(account),
          onRequest: (request) => this.#add(account, request),
          onGap: (reason) => (reason === "denied" ? this.#warnOfPermission(account) : this.#warnOfOverload(account)),
        },
      );
      this.#accounts.set(account, audited);
    }
  }

  #gateOf(account: string): LeafGate {
    const entry = this.#gates.get(account) ?? { gate: new LeafGate(), reported: "on" };
    this.#gates.set(account, entry);
    return entry.gate;
  }

  /** Accounts that change together share one message. */
  #reportDetection(): void {
    const changes: { readonly account: string; readonly detection: Detection }[] = [];
    for (const [account, entry] of this.#gates) {
      const { state } = entry.gate;
      const detection = state === "linked" || state === "suspected" ? state : "on";
      if (detection !== entry.reported) changes.push({ account, detection });
      entry.reported = detection;
    }
    for (const [detection, changed] of Map.groupBy(changes, (change) => change.detection)) {
      const names = shortNameList(changed.map(({ account }) => account));
      const where = changed.length > 1 ? ` in accounts ${names}` : inAccount(changed[0]?.account ?? "");
      if (detection === "on") this.#options.onResumed(`purge detection is on again${where}`);
      else {
        const { message, hint } = purgeDetectionOff(detection, where);
        this.#options.onWarning(new RelightError("PURGE_DETECTION_OFF", message, { hint }));
      }
    }
  }

  #add(account: string, request: AuditedRequest): void {
    const { isCovered, expectsPurges, hasBackup, clock, now } = this.#options;
    const { kind, stream, at, purged, filter, client } = request;
    const named = { account, stream };
    if (request.isByRelight || isTemporary(named)) return;
    if (kind === "purge" && (purged === 0 || purgesRoutinely(stream) || expectsPurges(named))) return;
    if (!isCovered(named)) return;
    let tracked = this.#streams.get(keyOf(named));
    if (!tracked) {
      if (!hasBackup(named) && ++this.#streamsWithoutBackup > maxStreamsWithoutBackup) return;
      tracked = { ...named, audited: new AuditedStream(), hadBackup: false, isChecking: false };
      this.#streams.set(keyOf(named), tracked);
    }
    tracked.hadBackup ||= hasBackup(named);
    const messages = kind === "purge" ? purged : undefined;
    const event: AuditEvent = {
      kind,
      ...named,
      at,
      receivedAt: now().toISOString(),
      messages,
      ...(filter && { subjects: [filter] }),
      client,
    };
    tracked.audited.add(event, request.server, clock.monotonic());
  }

  #beginDueChecks(): void {
    const now = this.#options.clock.monotonic();
    const due: TrackedStream[] = [];
    this.#streamsWithoutBackup = 0;
    for (const [key, tracked] of this.#streams) {
      if (tracked.isChecking) continue;
      tracked.hadBackup ||= this.#options.hasBackup(tracked);
      const needsCheck = tracked.hadBackup && tracked.audited.hasUncheckedEvents;
      if (!needsCheck && tracked.audited.isIdle(now)) this.#streams.delete(key);
      else if (!tracked.hadBackup) this.#streamsWithoutBackup++;
      else if (tracked.audited.isDue(now)) due.push(tracked);
    }
    const { urgent = [], routine = [] } = Object.groupBy(due, ({ audited }) =>
      audited.isUrgent ? "urgent" : "routine",
    );
    routine.sort((a, b) => a.audited.lastCheckAt - b.audited.lastCheckAt);
    const chosen = [...urgent, ...routine.slice(0, maxRoutineChecksPerTick)];
    for (const tracked of chosen.slice(0, maxConcurrentChecks - this.#checks.size)) {
      const check = this.#check(tracked).finally(() => this.#checks.delete(check));
      this.#checks.add(check);
    }
  }

  async #check(tracked: TrackedStream): Promise<void> {
    const requestedAt = this.#options.clock.monotonic();
    tracked.isChecking = true;
    const state = await this.#readState(tracked);
    tracked.isChecking = false;
    const events = tracked.audited.check(state, requestedAt);
    this.#outbox.add(events, { bytes: typeof state === "string" ? 0 : state.state.bytes, isGone: state === "gone" });
    if (state === "gone") tracked.hadBackup = false;
  }

  async #readState({ account, stream }: Named): Promise<StateAfterEvents> {
    const api = this.#accounts.get(account)?.session.api;
    if (!api) return "unknown";
    return await api.findStream(stream).then(
      (info) => info ?? "gone",
      () => "unknown",
    );
  }

  async #flush(): Promise<void> {
    const { clock } = this.#options;
    const unchecked = (): readonly TrackedStream[] =>
      [...this.#streams.values()].filter(({ hadBackup, audited }) => hadBackup && audited.hasUncheckedEvents);
    const idle = unchecked().filter(({ isChecking }) => !isChecking);
    const checks = [...this.#checks, inParallel(idle, maxConcurrentChecks, (tracked) => this.#check(tracked))];
    await endsWithin(Promise.all(checks), shutdownMs.checks, { clock });
    for (const { audited } of unchecked())
      if (audited.isUrgent) this.#outbox.add(audited.check("unknown", clock.monotonic()), { bytes: 0, isGone: false });
    await this.#outbox.flush();
  }

  #warnOfPermission(account: string): void {
    if (this.#hasWarnedOfPermission) return;
    this.#hasWarnedOfPermission = true;
    const message = `cannot detect work queue purges${inAccount(account)}, because the user is not allowed to subscribe to audit events`;
    const hint = `Allow the backup user to subscribe to "${auditSubject}".`;
    this.#options.onWarning(new RelightError("PERMISSION_DENIED", message, { hint }));
  }

  #warnOfOverload(account: string): void {
    const now = this.#options.clock.monotonic();
    if (now - this.#warnedOfOverloadAt < overloadWarningMs) return;
    this.#warnedOfOverloadAt = now;
    const message = `purge detection paused${inAccount(account)}: audit events are arriving faster than they can be processed`;
    const hint = "Reduce the account's JetStream API requests, or run Relight closer to the servers.";
    this.#options.onWarning(new RelightError("TIMEOUT", message, { hint }));
  }
}

const inAccount = (account: string): string => (account === "" ? "" : ` in account ${account}`);
