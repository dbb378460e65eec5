import { advise } from "../cluster/advice/advise.ts";
import type { ClusterSession } from "../cluster/apply/cluster-session.ts";
import { openCluster } from "../cluster/apply/open-cluster.ts";
import { type ClusterStatus, clusterStatus } from "../cluster/diagnose/cluster-status.ts";
import { defaultThresholds, noWords } from "../cluster/plan/plan-request.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";
import { acceptStream, emptyLedger, findStream, type Ledger } from "../cluster/state/ledger.ts";
import { watchCluster } from "../cluster/watch/watch-cluster.ts";
import { WatchedBackups } from "../cluster/watch/watched-backups.ts";
import type { Alarm } from "../maintenance/overview/alarm.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { endsWithin } from "../system/ends-within.ts";
import { timestamp } from "../system/timestamp.ts";
import { agentClusterArgs } from "./agent-hint-args.ts";
import { AgentLedger } from "./agent-ledger.ts";
import { agentLogins } from "./agent-logins.ts";
import { ClusterAlarms, type SeenFault } from "./cluster-alarms.ts";
import { clusterSight } from "./cluster-faults.ts";
import type { JobContext } from "./job-context.ts";

/** Every probe asks every server for every stream. */
const probeEveryMs = 20_000;
const retryMs = 30_000;
/** An alarm waits this long for the backups that its advice depends on. */
const backupsMs = 10_000;

type WatchContext = Pick<JobContext, "settings" | "repository" | "tool" | "report" | "signal" | "clock">;

/** Watches the cluster with a user of the system account. It changes nothing. */
export class ClusterWatch {
  readonly #context: WatchContext;
  #seeing = Promise.resolve();
  #ledger: AgentLedger | undefined;
  readonly #alarms: ClusterAlarms;
  /** Read only while something is wrong. */
  readonly #backups: WatchedBackups;

  constructor(context: WatchContext) {
    this.#context = context;
    this.#alarms = new ClusterAlarms(agentClusterArgs(context.settings), context);
    // A repository that cannot be read has an alarm of its own.
    this.#backups = new WatchedBackups(context, [], () => {}, context.repository);
  }

  /** What has been wrong for a while. `raised`: the cluster's alarms so far. */
  alarms(raised: readonly Alarm[]): readonly Alarm[] {
    return this.#alarms.open(raised);
  }

  get seenFaults(): readonly SeenFault[] {
    return this.#alarms.seenFaults;
  }

  /** Ends when the signal is aborted. Never throws: what cannot be reached is an alarm, too. */
  async run(): Promise<void> {
    const { settings, tool, signal, clock } = this.#context;
    // An account that cannot be reached has an alarm of its own.
    const open = async (told: readonly string[]): Promise<ClusterSession> =>
      await openCluster({ signal, clock }, { ...agentLogins(settings), told }, { purpose: "backup" });
    while (!signal.aborted) {
      try {
        const first = await open([]);
        const cluster = first.system?.info?.cluster;
        this.#ledger ??= cluster ? new AgentLedger(cluster, this.#context) : undefined;
        const request = {
          first,
          open,
          intervalMs: probeEveryMs,
          goneAfterMs: 10 * 60_000,
          backups: [],
          ledger: null,
          keeper: this.#ledger,
          auto: false,
          tool,
        };
        await watchCluster(request, {
          signal,
          clock,
          onEvent: (event) => {
            if (event.kind === "probed") {
              // The losses of a single server have the alarms of its backups.
              const ledger = withoutMemoryLosses((cluster && event.ledger) || emptyLedger, event.status);
              this.#seeing = this.#seeing.then(() => this.#see(event.clusterState, ledger));
            }
            if (event.kind === "lost") this.#alarms.loseSight(event.reason);
          },
        });
      } catch (error) {
        this.#alarms.loseSight((error as Error).message);
        await clock.sleep(retryMs, signal);
      }
    }
    await Promise.all([this.#seeing, this.#ledger?.settled()]);
  }

  /**
   * Whether a new alarm should wait for the next probes. A backup may see an emptied server first, and its alarm would be
   * the second one for that failure.
   */
  mayExplainSoon(alarm: Alarm): boolean {
    return this.#alarms.mayExplainSoon(alarm);
  }

  async #see(clusterState: ClusterState, ledger: Ledger): Promise<void> {
    const status = clusterStatus(clusterState, ledger);
    this.#backups.wanted = status.light === "red";
    if (!this.#backups.wanted) return this.#alarms.see(clusterSight(status, null, ledger));
    // An alarm matters most while the repository does not answer.
    const reading = this.#backups.backups(clusterState.later).catch(() => []);
    const backups = (await endsWithin(reading, backupsMs, this.#context)) ? await reading : [];
    const now = timestamp(this.#context);
    const advice = advise({ clusterState, ledger, backups, words: noWords, thresholds: defaultThresholds, now });
    this.#alarms.see(clusterSight(status, advice, ledger));
  }
}

/** A stream in memory is meant to end with its servers, so that raises no alarm. Pure. */
function withoutMemoryLosses(ledger: Ledger, { streams }: ClusterStatus): Ledger {
  return streams
    .filter(({ account, stream, emptied }) => emptied && findStream(ledger, account, stream)?.storage === "memory")
    .reduce((known, one) => acceptStream(known, keyOf(one), ledger.updatedAt ?? undefined), ledger);
}
