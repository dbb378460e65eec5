import { advise } from "../cluster/advice/advise.ts";
import type { ClusterSession } from "../cluster/apply/cluster-session.ts";
import { openCluster } from "../cluster/apply/open-cluster.ts";
import { clusterStatus } from "../cluster/diagnose/cluster-status.ts";
import { findLedgerPath } from "../cluster/ledger/find-ledger-path.ts";
import { mergeLedgerFile } from "../cluster/ledger/ledger-file.ts";
import { shareLedger, takeOverLedger } from "../cluster/ledger/open-ledger.ts";
import { defaultThresholds, noWords } from "../cluster/plan/plan-request.ts";
import type { ClusterState } from "../cluster/state/cluster-state.ts";
import { acceptStream, emptyLedger, type Ledger } from "../cluster/state/ledger.ts";
import { watchCluster } from "../cluster/watch/watch-cluster.ts";
import { WatchedBackups } from "../cluster/watch/watched-backups.ts";
import { asRelightError } from "../errors.ts";
import type { Alarm } from "../maintenance/overview/alarm.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { endsWithin } from "../system/ends-within.ts";
import { timestamp } from "../system/timestamp.ts";
import { agentLogins } from "./agent-logins.ts";
import { clusterWords } from "./agent-whereabouts.ts";
import { ClusterAlarms } from "./cluster-alarms.ts";
import { clusterSight } from "./cluster-faults.ts";
import { settledLosses } from "./emptied-servers.ts";
import type { JobContext } from "./job-context.ts";

/** Every probe asks every server for every stream. */
const probeEveryMs = 20_000;
const retryMs = 30_000;
/** An alarm waits this long for the backups that its advice depends on. */
const backupsMs = 10_000;
/** How often the repository gets what is remembered of the cluster. */
const shareEveryMs = 5 * 60_000;

type WatchContext = Pick<JobContext, "settings" | "repository" | "tool" | "report" | "signal" | "clock" | "view">;

/** Watches the cluster with a user of the system account. It changes nothing. */
export class ClusterWatch {
  readonly #context: WatchContext;
  #remembering = Promise.resolve();
  /** The ledger's file after the last probe. Undefined if it could not be written. */
  #ledger: Ledger | undefined;
  /** Why the ledger could not be written; "": it could. */
  #unwritten = "";
  /** When the repository got it last; undefined: not yet. */
  #sharedAt: number | undefined;
  readonly #alarms: ClusterAlarms;
  /** Read only while something is wrong. */
  readonly #backups: WatchedBackups;

  constructor(context: WatchContext) {
    this.#context = context;
    this.#alarms = new ClusterAlarms(clusterWords(context.settings), context);
    // A repository that cannot be read has an alarm of its own.
    this.#backups = new WatchedBackups(context, [], () => {}, context.repository);
  }

  /** What has been wrong for a while. `raised`: the cluster's alarms so far. */
  alarms(raised: readonly Alarm[]): readonly Alarm[] {
    return this.#alarms.open(raised);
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
        const request = {
          first,
          open,
          intervalMs: probeEveryMs,
          goneAfterMs: 10 * 60_000,
          backups: [],
          ledger: null,
          auto: false,
          tool,
        };
        await watchCluster(request, {
          signal,
          clock,
          onEvent: (event) => {
            if (event.kind === "probed") {
              const isSettled = settledLosses(this.#context.view.facts, event.clusterState, this.#ledger);
              const settled = event.status.streams.filter((stream) => stream.emptied && isSettled(stream));
              // The losses of a single server have the alarms of its backups.
              const ledger = settled.reduce(
                (known, stream) => acceptStream(known, keyOf(stream), event.clusterState.later.takenAt),
                (cluster && event.ledger) || emptyLedger,
              );
              this.#remembering = this.#remembering.then(() => this.#see(event.clusterState, ledger));
              if (cluster)
                this.#remembering = this.#remembering.then(() => this.#remember(cluster, event.clusterState));
            }
            if (event.kind === "lost") this.#alarms.loseSight(event.reason);
          },
        });
      } catch (error) {
        this.#alarms.loseSight((error as Error).message);
        await clock.sleep(retryMs, signal);
      }
    }
    await this.#remembering;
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
    if (!this.#backups.wanted) return this.#alarms.see(clusterSight(status, null));
    // An alarm matters most while the repository does not answer.
    const reading = this.#backups.backups(clusterState.later).catch(() => []);
    const backups = (await endsWithin(reading, backupsMs, this.#context)) ? await reading : [];
    const now = timestamp(this.#context);
    const advice = advise({ clusterState, ledger, backups, words: noWords, thresholds: defaultThresholds, now });
    this.#alarms.see(clusterSight(status, advice));
  }

  /** Notes what each server has, where `relight cluster status` does, too: a dead server cannot tell. */
  async #remember(cluster: string, clusterState: ClusterState): Promise<void> {
    const { repository, report, clock } = this.#context;
    try {
      const path = await findLedgerPath(cluster);
      // Until now the agent of another host may have watched.
      if (this.#sharedAt === undefined) await takeOverLedger(repository, cluster, path);
      const ledger = await mergeLedgerFile(path, clusterState);
      this.#ledger = ledger;
      if (clock.monotonic() - (this.#sharedAt ?? Number.NEGATIVE_INFINITY) > shareEveryMs) {
        await shareLedger(repository, ledger);
        this.#sharedAt = clock.monotonic();
      }
      this.#unwritten = "";
    } catch (error) {
      this.#ledger = undefined;
      const { message, hint } = asRelightError(error);
      if (message !== this.#unwritten) {
        report("trouble", `cannot record which streams each server holds: ${message}`, hint);
      }
      this.#unwritten = message;
    }
  }
}
