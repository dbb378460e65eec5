import { rmSync } from "node:fs";
import { copyFile, mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defaultGapMs, type ObserveOptions, observeCluster } from "../../cluster/observe/observe-cluster.ts";
import { noWords } from "../../cluster/plan/plan-request.ts";
import type { Probe } from "../../cluster/state/cluster-state.ts";
import { isKnown, knownOr } from "../../cluster/state/known.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import { hasPassed, type StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { type Context, clockOf, type EventContext, throwIfCancelled } from "../../system/context.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { type Patience, pause, retry, until } from "../../system/until.ts";
import { readStreamContent, unreadable } from "../read-stream.ts";
import { LocalCluster } from "../servers/local-cluster.ts";
import { randomSecret } from "../servers/server-config.ts";
import { compareRecovered } from "./compare-recovered.ts";
import type { DrillEvent, DrillReport, DrillStep, LostReplica } from "./drill-report.ts";
import { drillStreams, publish } from "./drill-streams.ts";
import { openDrillSessions, prepareDrill } from "./prepare-drill.ts";
import { type RecoveryWay, recoverDrill } from "./recover-drill.ts";

export interface DrillOptions extends EventContext<DrillEvent> {
  /** The nats-server version. Default: 2.15. */
  readonly serverVersion?: string | undefined;
  /**
   * The number of servers. Default: 3. Of four or six, one is a spare that replaces the lost server; otherwise that
   * server starts again under its name. From five on, there is also a stream with five replicas.
   */
  readonly nodes?: 3 | 4 | 5 | 6 | undefined;
  /** Keep the backup, the audit log, and the servers' stores and logs in the directory that the report names. */
  readonly keep?: boolean | undefined;
  /** The tool name in the backups' manifests. */
  readonly tool: string;
}

/** Messages that are published after the server died, so that they are not in the backup. */
const writtenMeanwhile = 200;

/**
 * Tests the recovery from a lost server on a temporary cluster on loopback. Loads streams and backs them up, kills a
 * server and wipes its disk, starts it again or replaces it with a spare, recovers like `relight cluster apply`, and
 * compares every message and consumer.
 *
 * Always cleans up. Throws SERVER_NOT_FOUND, SERVER_START_FAILED, CANCELLED, and errors that prevent the drill.
 * Differences are part of the report.
 */
export async function drillCluster(options: DrillOptions): Promise<DrillReport> {
  try {
    return await runDrill(options);
  } catch (error) {
    if (!options.signal?.aborted) throw error;
    const message = "the drill was cancelled; its test servers and temporary files were removed";
    throw new RelightError(
      "CANCELLED",
      options.keep ? "the drill was cancelled; its test servers were stopped" : message,
      {
        cause: error,
      },
    );
  }
}

async function runDrill(options: DrillOptions): Promise<DrillReport> {
  const { serverVersion = "2.15", nodes = 3, keep = false, tool, onEvent } = options;
  const size = nodes < 5 ? 3 : 5;
  const sinceStart = stopwatch(options);
  await using resources = new ResourceStack();
  const directory = keep
    ? await mkdtemp(join(tmpdir(), "relight-drill-"))
    : resources.use(await scratchDirectory()).path;
  if (!keep) {
    // Also clean up if the process exits at once. The servers have their own guard for that.
    const atExit = (): void => rmSync(directory, { recursive: true, force: true });
    process.on("exit", atExit);
    resources.defer(() => void process.off("exit", atExit));
  }
  const backups = join(directory, "backup");
  const ledger = join(directory, "ledger.json");

  const secret = randomSecret();
  const cluster = resources.use(
    await LocalCluster.start({
      version: serverVersion,
      size,
      secret,
      signal: options.signal,
      onStep: (text) => onEvent?.({ kind: "preparing", text }),
      node: (name) => (keep ? { storeDirectory: join(directory, "stores", name) } : {}),
    }),
  );
  if (keep) resources.defer(() => keepLogs(cluster, directory));
  const started = sinceStart();
  throwIfCancelled(options);
  onEvent?.({ kind: "started", version: cluster.version, servers: cluster.servers.map(({ name }) => name) });

  const streams = drillStreams(size);
  const all = resources.use(await openDrillSessions(options, cluster.urls, secret));
  const prepared = await prepareDrill(options, cluster, all, {
    streams,
    hasSpare: nodes > size,
    backups,
    ledger,
    tool,
  });

  // These connections would reconnect to the killed server's port, and send the secret to whoever has bound it.
  await all[Symbol.asyncDispose]();
  const victim = prepared.homes.get("AUDIT")?.[0] ?? "n1";
  const lost = lostReplicas(prepared.homes, victim);
  const sinceKill = stopwatch(options);
  await cluster.wipe(victim);
  onEvent?.({ kind: "killed", server: victim, lost });
  const urls = cluster.servers.filter(({ name }) => name !== victim).map(({ url }) => url);
  const sessions = resources.use(await openDrillSessions(options, urls, secret));
  const { api } = sessions.session;
  const added = new Map<string, readonly number[]>();
  for (const stream of streams.filter(({ replicas }) => replicas > 1)) {
    const from = stream.messages + 1;
    added.set(stream.name, await publish(options, api.connection, stream, { from, count: writtenMeanwhile }));
    onEvent?.({ kind: "written", stream: stream.name, messages: writtenMeanwhile });
  }
  const silent = await probeUntilMissed(options, { account: api, system: sessions.system }, victim);
  const missed = sinceKill();
  onEvent?.({ kind: "missed", server: victim, seconds: missed });

  const { way, sinceRecovery } =
    prepared.spare === null ? await startEmpty(options, cluster, victim) : await declareGone(options, victim, silent);
  const steps: DrillStep[] = [];
  const onStep = (step: DrillStep): void => {
    steps.push(step);
    onEvent?.({ kind: "step", step });
  };
  const { whole, left } = await recoverDrill(
    { ...options, onEvent: onStep },
    { sessions, ledger, backups, directory, tool, ...way },
  );
  const recovery = sinceRecovery();
  onEvent?.({ kind: "recovered", seconds: recovery, whole, left });

  const sinceComparison = stopwatch(options);
  const comparisons: StreamComparison[] = [];
  for (const before of prepared.before) {
    const restored = lost.some(({ stream, left: others }) => stream === before.name && others === 0);
    const comparison = await readStreamContent(options, sessions.session, before.name).then(
      (after) => compareRecovered(before, after, { added: added.get(before.name) ?? [], restored }),
      (error: unknown) => unreadable(before.name, error),
    );
    comparisons.push(comparison);
    onEvent?.({ kind: "compared", comparison });
  }
  return {
    version: cluster.version,
    servers: cluster.servers.map(({ name }) => name),
    spare: prepared.spare ?? "",
    killed: victim,
    lost,
    steps,
    whole,
    left,
    streams: comparisons,
    passed: whole && hasPassed(comparisons),
    seconds: {
      start: started,
      ...prepared.seconds,
      missed,
      recovery,
      compare: sinceComparison(),
      total: sinceStart(),
    },
    directory: keep ? directory : null,
  };
}

interface BegunRecovery {
  readonly way: RecoveryWay;
  readonly sinceRecovery: () => number;
}

const catchingUp: Patience = { withinMs: 180_000, everyMs: 100 };

/** Starts the server again under its name, as a StatefulSet does with a pod. Nothing has to be removed then. */
async function startEmpty(options: DrillOptions, cluster: LocalCluster, server: string): Promise<BegunRecovery> {
  const sinceRecovery = stopwatch(options);
  await cluster.node(server).launch();
  // In short waits, because `ready` cannot be cancelled.
  const ready = (): Promise<void> => cluster.ready(1_000);
  await retry(options, catchingUp, ready, (error) => isRelightError(error, "SERVER_START_FAILED"));
  options.onEvent?.({ kind: "restarted", server, seconds: sinceRecovery(), waitMs: defaultGapMs });
  return { way: { words: { ...noWords, ifExists: "merge" } }, sinceRecovery };
}

/** Gives the server up, once a second probe is due. `silent`: the first probe that missed it. */
async function declareGone(options: DrillOptions, server: string, silent: Probe): Promise<BegunRecovery> {
  options.onEvent?.({ kind: "declared-gone", server, waitMs: defaultGapMs });
  await pause(options, Date.parse(silent.takenAt) + defaultGapMs - clockOf(options).now());
  return { way: { words: { ...noWords, gone: [server] }, earlier: silent }, sinceRecovery: stopwatch(options) };
}

function lostReplicas(homes: ReadonlyMap<string, readonly string[]>, victim: string): readonly LostReplica[] {
  return [...homes]
    .filter(([, servers]) => servers.includes(victim))
    .map(([stream, servers]) => ({ stream, left: servers.length - 1 }));
}

async function keepLogs(cluster: LocalCluster, directory: string): Promise<void> {
  for (const { name, logPath } of cluster.servers) {
    await copyFile(logPath, join(directory, `${name}.log`)).catch(() => {});
  }
}

const noticing: Patience = { withinMs: 60_000, everyMs: 500 };

/**
 * Probes until the cluster itself notices that a server is down. The server must not answer, and a meta leader with a
 * quorum must no longer call it current, which takes ten seconds. Throws SERVER_START_FAILED if that does not happen,
 * and CANCELLED.
 */
async function probeUntilMissed({ signal, clock }: Context, options: ObserveOptions, server: string): Promise<Probe> {
  const observe = (): Promise<Probe> => observeCluster({ ...options, signal, clock });
  const probe = await until({ signal, clock }, noticing, observe, (one) => misses(one, server));
  if (misses(probe, server)) return probe;
  const seconds = noticing.withinMs / 1000;
  throw new RelightError(
    "SERVER_START_FAILED",
    `the test cluster did not detect the failure of ${server} within ${seconds} s`,
  );
}

function misses({ servers, meta }: Probe, server: string): boolean {
  const silent = servers.some(({ name, answers }) => name === server && knownOr(answers, true) === false);
  if (!silent || !isKnown(meta) || meta.leader === null || meta.leader === server) return false;
  const member = knownOr(meta.peers, []).find(({ name }) => name === server);
  return member !== undefined && isKnown(member.standing) && !member.standing.current;
}
