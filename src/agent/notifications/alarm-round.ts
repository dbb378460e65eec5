import { isDeepStrictEqual } from "node:util";
import { isRelightError } from "../../errors.ts";
import {
  type Alarm,
  type AlarmChanges,
  causedBy,
  describeOverdueWork,
  failureOf,
  isSeenByAgent,
  type RaisedAlarm,
} from "../../maintenance/overview/alarm.ts";
import { type AlarmObservation, nextAlarms } from "../../maintenance/overview/alarm-life.ts";
import { namedAlarm } from "../../maintenance/overview/alarms.ts";
import { type AgentReports, reportOf } from "../../maintenance/overview/facts.ts";
import { strictestLossMs } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { endsWithin } from "../../system/ends-within.ts";
import type { AgentAccount } from "../agent-accounts.ts";
import type { ClusterWatch } from "../cluster-watch.ts";
import type { JobContext } from "../job-context.ts";
import { RestoreLogger } from "../restore-logger.ts";
import { AlarmService, resolvedMs } from "./alarm-service.ts";
import { channelsOf, publishOnce } from "./channels.ts";
import { foldChanges, foldIncidents, markTogether, planGathering } from "./fold-alarms.ts";
import { LeftSites } from "./left-sites.ts";
import { alarmSender } from "./messages.ts";
import { publishAlarms } from "./request.ts";

/** An alarm waits this long for the store to confirm it. */
const timeoutMs = 4_000;
const roundMs = 2_000;

/** Finds what is wrong, again and again. Each alarm is told once, and so is its end. */
export class AlarmRound {
  readonly #context: JobContext;
  readonly #watch: ClusterWatch | undefined;
  readonly #service: AlarmService;
  /** Told here, so that a restore is in the log before the end of its alarm. */
  readonly #restores: RestoreLogger;
  /** The open alarms; undefined: the repository has not been read yet. */
  #lasting: readonly RaisedAlarm[] | undefined;
  /** Alarms that have ended since the last report. */
  readonly #ended: RaisedAlarm[] = [];
  /** What the repository has; undefined: it has not been read yet. */
  #written: Omit<AgentReports["alarms"], "ended"> | undefined;
  #writing: Promise<void> | undefined;
  readonly #began: number;
  /** Set while new alarms wait for backups that begin at this time or later; RFC 3339. */
  #backupFrom: string | undefined;

  constructor(context: JobContext, watch: ClusterWatch | undefined) {
    this.#context = context;
    this.#watch = watch;
    this.#began = context.clock.monotonic();
    this.#restores = new RestoreLogger(context.report);
    this.#service = this.#serviceOf(context.origin.installation);
  }

  #serviceOf(installation: string): AlarmService {
    const context = this.#context;
    const publish = async (subject: string, message: string): Promise<void> => {
      if (context.settings.site?.allAccounts) return await publishOnce(context, context.settings)(subject, message);
      const { api } = await context.accounts.session(context, context.accounts.all[0] as AgentAccount);
      await publishAlarms(api.connection, subject, message);
    };
    const channels = channelsOf(context.settings.alarms, { ...context.origin, installation }, publish, context);
    return new AlarmService(channels, context.report, () => context.clock.monotonic());
  }

  /** Whether new alarms wait for a backup of this account, which may show more of their accident. */
  awaitsBackup({ triedAt = "" }: AgentAccount): boolean {
    const from = this.#backupFrom;
    return from !== undefined && triedAt < from && from <= this.#context.view.now.toISOString();
  }

  /** Sends and records alarms until the scheduler ends. Never throws. */
  async run(): Promise<void> {
    const resolving = new LeftSites(this.#context, (installation) => this.#serviceOf(installation)).run();
    while (!this.#context.signal.aborted) {
      await this.tell();
      // Most messages arrive at once, and then one report is enough.
      await endsWithin(this.#service.settled(), 500, this.#context);
      // The scheduler also calls `write`, and logs its failures.
      if (!this.#writing) this.write().catch(() => {});
      await this.#context.clock.sleep(roundMs, this.#context.signal);
    }
    await Promise.allSettled([this.#service.settled(), this.#writing]);
    await this.write().catch(() => {});
    await resolving;
  }

  /** Never throws: alarms matter most while the repository does not answer. */
  async tell(): Promise<void> {
    const { view, confirm } = this.#context;
    if (this.#written === undefined && view.isRead) {
      const { at = "", content } = view.facts.newest.alarms ?? {};
      const { lasting = [], ended = [], unsent = {} } = content ?? {};
      this.#written = { lasting, unsent };
      this.#lasting = [...new Map([...lasting, ...(this.#lasting ?? [])].map((one) => [one.id, one])).values()];
      const told = foldIncidents(foldChanges({ lasting, began: [], ended }));
      this.#service.takeOver(unsent, ageOf(at, view.now) < resolvedMs ? told.ended : []);
    }
    this.#restores.tell(view.facts);
    const seen = this.#changes();
    if (seen.began.length + seen.ended.length === 0) {
      // The words of an open alarm follow the state of the cluster.
      const ofCluster = new Map(seen.lasting.filter(isSeenByAgent).map((alarm) => [alarm.id, alarm]));
      this.#lasting &&= this.#lasting.map((alarm) => ofCluster.get(alarm.id) ?? alarm);
      return this.#service.repeat(foldChanges(seen));
    }
    try {
      // Somebody else may have backed up since the repository was read, or may have the lease.
      await view.tryRefresh(timeoutMs);
      await endsWithin(confirm(), timeoutMs, this.#context);
    } catch (error) {
      if (this.#context.signal.aborted || isRelightError(error, "LEASE_LOST")) return;
    }
    this.#restores.tell(view.facts);
    const changes = this.#changes();
    this.#lasting = changes.lasting;
    this.#ended.push(...changes.ended);
    this.#service.announce(foldChanges(changes));
  }

  /** Records open, ended and undelivered alarms in the repository. Throws what the repository throws. */
  async write(): Promise<void> {
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
    });
    await this.#writing;
  }

  async #write(): Promise<void> {
    const { repository, view, settings, origin } = this.#context;
    const state = { lasting: this.#lasting ?? [], unsent: this.#service.unsent };
    const ended = [...this.#ended];
    if (this.#written === undefined || (ended.length === 0 && isDeepStrictEqual(state, this.#written))) return;
    const servers = [...new Set(state.lasting.map(({ account }) => account))].map((account) => {
      const { connection, site } = view.whereabouts(account);
      return { account, connection, site };
    });
    const sentBy = { agent: alarmSender(settings), installation: origin.installation };
    await reportOf(repository, "alarms", { ...state, ended, servers, sentBy });
    this.#written = state;
    this.#ended.splice(0, ended.length);
    view.outdate();
  }

  #changes(): AlarmChanges {
    const { view, accounts } = this.#context;
    const before = this.#lasting ?? [];
    const { at, found, isOver } = view.observeAlarms(before);
    const ofCluster = this.#watch?.alarms(before.filter((alarm) => alarm.kind === "cluster" && isSeenByAgent(alarm)));
    const mayBeExplained = (alarm: Alarm): boolean => this.#watch?.mayExplainSoon(alarm) === true;
    const observation: AlarmObservation = {
      at,
      found: [
        ...found,
        ...(view.facts.newest.targets ? [] : this.#unusable()),
        ...(ofCluster ?? []).map((alarm) => namedAlarm(alarm, view.facts.site?.names)),
      ],
      // The watch reports an alarm until a probe has shown that its cause is gone.
      isOver: (alarm) => isSeenByAgent(alarm) || isOver(alarm),
      mustWait: mayBeExplained,
    };
    const changes = nextAlarms(before, observation);
    const began = new Set(changes.began.map(({ id }) => id));
    const { waiting, backupFrom } = planGathering(
      found.filter(({ id }) => began.has(id)),
      {
        at,
        triedAt: accounts.all.map(({ triedAt }) => triedAt),
        streams: began.size > 0 ? view.overview.streams.filter(({ isPresent }) => isPresent).map(keyOf) : [],
      },
    );
    this.#backupFrom = backupFrom;
    if (waiting.size === 0) return markTogether(changes);
    const mustWait = (alarm: Alarm): boolean => waiting.has(alarm.id) || mayBeExplained(alarm);
    return markTogether(nextAlarms(before, { ...observation, mustWait }));
  }

  /** Other alarms need the stored targets. This one is for an agent that can neither read nor store them. */
  #unusable(): readonly Alarm[] {
    const { view, settings } = this.#context;
    if (this.#context.clock.monotonic() - this.#began <= strictestLossMs(settings.targets)) return [];
    const { trouble, failures } = view;
    const failure = trouble ? failureOf(trouble) : failures?.backup;
    const words = failure
      ? causedBy("backups have stopped because the repository is unavailable", failure)
      : describeOverdueWork(
          "the agent cannot detect overdue backups because it failed to save its RPO settings to the repository",
          failures?.reports,
          failures ?? {},
        );
    return [{ id: "no-backup", kind: "no-backup", account: null, stream: null, until: null, ...words }];
  }
}
