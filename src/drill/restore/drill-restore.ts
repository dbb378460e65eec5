import { tmpdir } from "node:os";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { openSettingsSession } from "../../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import {
  type DrilledStream,
  hasPassed,
  type RestoreDrillEvent,
  type RestoreDrillReport,
  restoreDrill,
  type StreamComparison,
} from "../../maintenance/overview/restore-drill-report.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { type LateShard, lateShards, lateShardText, shardsLateFor } from "../../repository/runs/late-shards.ts";
import { isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import { overlaps } from "../../repository/snapshots/shard-cover.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { originNames } from "../../restore/plan/schedule.ts";
import { findStreams, matchStreams, type StreamSelection } from "../../source/select-streams.ts";
import { type Context, currentDate, type EventContext, throwIfCancelled } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { type FoundServer, findBundledServer, findServer } from "../servers/find-server.ts";
import { LocalServer } from "../servers/local-server.ts";
import { randomSecret } from "../servers/server-config.ts";
import { compareRestored } from "./compare-restored.ts";
import { type DrillRoom, findDrillSpace } from "./drill-space.ts";
import type { RestoredStream } from "./drilled-backup.ts";
import { type DrillPlan, newestServer } from "./plan-drill.ts";
import { planRounds } from "./plan-rounds.ts";
import { backupTimeOf, type PlannedStream, plannedStream } from "./planned-stream.ts";
import { restoreBatch } from "./restore-batch.ts";

export interface RestoreDrillOptions extends EventContext<RestoreDrillEvent>, StreamSelection {
  /** Only the streams that this shard backs up. */
  readonly shard?: Shard | undefined;
  /** Default: that of the server that was backed up last. */
  readonly serverVersion?: string | undefined;
  /** Drill a restore with --lift-max-age: messages that are older than `max_age` get no note. */
  readonly liftMaxAge?: boolean | undefined;
  /** The disk space that it may use. Default: $RELIGHT_DRILL_SPACE, or all that is free. */
  readonly maxBytes?: number | undefined;
  /** Called when the drill is known to fit, before it uses any space. If it throws, the drill does not begin. */
  readonly beforeStart?: (() => Promise<void>) | undefined;
  /** Gets the error if the repository does not take the report. Without it, that error is thrown. */
  readonly onUnreported?: ((error: RelightError) => void) | undefined;
  readonly tool: string;
}

/**
 * Proves that streams restore: restores them into a server of its own on loopback, kills and restarts that, and
 * compares every message and consumer with the repository, which keeps the report. Of a stream that does not fit, it
 * restores the newest part, and reads the rest.
 *
 * Always cleans up. Differences are part of the report. Throws WRONG_KEY with a key that reads no messages, FILE_SYSTEM
 * where not even such a part fits, SERVER_NOT_FOUND, SERVER_START_FAILED, NO_STREAMS, CANCELLED, and what selecting the
 * streams throws.
 */
export async function drillRestore(repository: Repository, options: RestoreDrillOptions): Promise<RestoreDrillReport> {
  return await reportDrill(repository, options, () => runDrill(repository, options));
}

/** Checks the key, runs a drill, and stores its report. Throws WRONG_KEY, NO_STREAMS, CANCELLED, and what `run` throws. */
export async function reportDrill(
  repository: Repository,
  options: RestoreDrillOptions,
  run: () => Promise<RestoreDrillReport>,
): Promise<RestoreDrillReport> {
  if (!repository.readsMessages) {
    throw new RelightError("WRONG_KEY", "cannot run a drill with a write-only key", {
      hint: "Use a key with read access. To list the keys, run: relight key list",
    });
  }
  try {
    const startedAt = currentDate();
    const report = withLateShards(withBackupAges(await run(), startedAt), await lateShardsOf(repository, options));
    if (report.streams.length === 0 && !report.site?.differences.length) {
      // One idle shard must not fail a job whose other shards drill all streams.
      if (options.shard && (await matchStreams(repository, options)).states.length > 0)
        return { ...report, isSkipped: true };
      throw new RelightError("NO_STREAMS", "nothing was tested: the selected backup has no streams", {
        hint: hintWith`Specify another snapshot, or a deleted stream by name. List the snapshots with: ${suggested`relight snapshots`}`,
      });
    }
    await writeReport(repository, restoreDrill, report).catch((error: unknown) => {
      if (!options.onUnreported || !isRelightError(error)) throw error;
      options.onUnreported(error);
    });
    return report;
  } catch (error) {
    if (!options.signal?.aborted) throw error;
    const message = "the drill was cancelled; its test server and temporary files were removed";
    throw new RelightError("CANCELLED", message, { cause: error });
  }
}

function withBackupAges(report: RestoreDrillReport, now: Date): RestoreDrillReport {
  const streams = report.streams.map((stream) => ({
    ...stream,
    backupAgeSeconds: Math.max(0, now.getTime() - Date.parse(stream.backedUpAt ?? stream.takenAt)) / 1_000,
  }));
  return { ...report, streams };
}

/** The shards that have not backed up their part of what is drilled. Throws the store's errors. */
export async function lateShardsOf(
  repository: Repository,
  {
    snapshot,
    at = timeIn(snapshot),
    streams,
    shard,
  }: Pick<RestoreDrillOptions, "snapshot" | "at" | "streams" | "shard">,
): Promise<readonly LateShard[]> {
  if (streams.length > 0 || (at === undefined && snapshot !== "latest")) return [];
  const late = await (at ? shardsLateFor(repository, at) : lateShards(repository));
  return late.filter((one) => overlaps(one.shard, shard));
}

/** Streams without any backup would not come back, however well the others do. Pure. */
function withLateShards(report: RestoreDrillReport, late: readonly LateShard[]): RestoreDrillReport {
  const lacking = late.filter(({ lacksBackup }) => lacksBackup).map(lateShardText);
  if (lacking.length === 0) return report;
  const { accounts = 0, differences = [], unproven = [] } = report.site ?? {};
  return { ...report, passed: false, site: { accounts, differences: [...lacking, ...differences], unproven } };
}

/** A drill that fits, with its nats-server. */
export interface PreparedDrill {
  readonly found: FoundServer;
  readonly rounds: readonly DrillPlan[];
}

/**
 * Finds the nats-server, and plans for the space that its version needs. Throws SERVER_NOT_FOUND, USAGE, FILE_SYSTEM, and
 * what `plan` throws.
 */
export async function prepareRestoreDrill(
  streams: readonly PlannedStream[],
  plan: (version: ServerVersion, room: DrillRoom) => readonly DrillPlan[],
  options: RestoreDrillOptions,
): Promise<PreparedDrill> {
  const { onEvent } = options;
  const directory = tmpdir();
  const room = await findDrillSpace(directory, options.maxBytes);
  const found = await findDrillServer(options, newestServer(streams), options.serverVersion, (text) =>
    onEvent?.({ kind: "preparing", text }),
  );
  throwIfCancelled(options);
  const rounds = plan(parseServerVersion(found.version) as ServerVersion, room);
  const messages = streams.reduce((sum, { state }) => sum + state.entry.messages, 0);
  const bytes = rounds.reduce((most, round) => Math.max(most, round.bytes), 0);
  onEvent?.({ kind: "planned", streams: streams.length, messages, bytes, directory, rounds: rounds.length });
  await options.beforeStart?.();
  return { found, rounds };
}

/** {@link drillRestore} without storing its report. */
export async function runDrill(repository: Repository, options: RestoreDrillOptions): Promise<RestoreDrillReport> {
  const sinceBegin = stopwatch(options);
  const states = (await findStreams(repository, options)).filter(({ entry }) => isInShard(entry, options.shard));
  if (states.length === 0) {
    const seconds = { start: 0, restore: 0, restart: 0, compare: 0, total: sinceBegin() };
    return { passed: false, snapshot: options.snapshot, serverVersion: "", streams: [], seconds };
  }
  const planned = await Array.fromAsync(states, (state) => plannedStream(repository, state));
  const plan = (version: ServerVersion, room: DrillRoom): readonly DrillPlan[] => planRounds(planned, version, room);
  const { found, rounds } = await prepareRestoreDrill(planned, plan, options);
  const preparation = sinceBegin();
  const results = await Array.fromAsync(rounds, (round) => runRound(repository, round, found, options));
  const streams = results.flatMap((result) => result.streams);
  const sum = (phase: keyof RoundResult["seconds"]): number =>
    results.reduce((all, { seconds }) => all + seconds[phase], 0);
  return {
    passed: hasPassed(streams),
    snapshot: options.snapshot,
    serverVersion: found.version,
    streams,
    seconds: {
      start: preparation + sum("start"),
      ...(sum("read") > 0 && { read: sum("read") }),
      restore: sum("restore"),
      restart: sum("restart"),
      compare: sum("compare"),
      total: sinceBegin(),
    },
  };
}

interface RoundResult {
  readonly streams: readonly DrilledStream[];
  readonly seconds: Readonly<Record<"start" | "read" | "restore" | "restart" | "compare", number>>;
}

/** Restores streams into an empty server, kills and restarts it, compares, and removes the server. */
async function runRound(
  repository: Repository,
  plan: DrillPlan,
  found: FoundServer,
  options: RestoreDrillOptions,
): Promise<RoundResult> {
  const { tool, onEvent, liftMaxAge = false } = options;
  const sinceBegin = stopwatch(options);
  const accounts = [...new Set(plan.batches.flat().map(({ record }) => record.account))];
  const secret = randomSecret();
  await using server = await startDrillServer(found.path, accounts.length, secret);
  const start = sinceBegin();
  onEvent?.({ kind: "started", version: found.version });

  const sinceRestore = stopwatch(options);
  const restored: RestoredStream[] = [];
  const origins = new Map(accounts.map((account) => [account, new Map<string, number>()]));
  const inAccount = async (account: string, work: (session: Session) => Promise<void>): Promise<void> => {
    throwIfCancelled(options);
    await using session = await openDrillSession(options, server, accounts.indexOf(account), secret);
    await work(session);
  };
  const copied = new Set(plan.batches.flat().flatMap(({ record }) => originNames(record.config)));
  const compare = (session: Session, one: RestoredStream): Promise<StreamComparison> =>
    compareRestored(options, session, one);
  const inMemory = new Map<RestoredStream, StreamComparison>();
  let comparedEarly = 0;
  let read = 0;
  for (const batch of plan.batches) {
    const account = batch[0]?.record.account ?? "";
    await inAccount(account, async (session) => {
      const before = restored.length;
      await restoreBatch(options, repository, session, batch, {
        restored: origins.get(account) ?? new Map(),
        tool,
        liftMaxAge,
        onRead: (stream, { read: { messages }, seconds }) => {
          read += seconds;
          onEvent?.({ kind: "read", stream, messages, seconds });
        },
        onRestored: (one) => {
          restored.push(one);
          const { stream } = one.planned.record;
          if (!one.error) {
            onEvent?.({ kind: "restored", stream, messages: one.outline.sequences.count, seconds: one.seconds });
          }
        },
      });
      // Streams in memory do not outlive the kill. Deleting them keeps the server's memory small.
      const sinceBatch = stopwatch(options);
      for (const one of restored.slice(before)) {
        const { stream, config } = one.planned.record;
        if (config.storage !== "memory") continue;
        inMemory.set(one, await compare(session, one));
        if (!copied.has(stream)) await session.api.deleteStream(stream);
      }
      comparedEarly += sinceBatch();
    });
  }
  const restore = sinceRestore() - comparedEarly - read;

  throwIfCancelled(options);
  const sinceKill = stopwatch(options);
  await server.kill();
  await server.launch();
  const restart = sinceKill();
  onEvent?.({ kind: "restarted", seconds: restart });

  const sinceComparison = stopwatch(options);
  const streams: DrilledStream[] = [];
  for (const account of accounts) {
    await inAccount(account, async (session) => {
      for (const one of restored.filter(({ planned }) => planned.record.account === account)) {
        throwIfCancelled(options);
        const comparison = inMemory.get(one) ?? (await compare(session, one));
        onEvent?.({ kind: "compared", comparison });
        const { planned, seconds: restoreSeconds, partial } = one;
        const { takenAt } = planned.record;
        streams.push({
          ...comparison,
          account,
          takenAt,
          backedUpAt: backupTimeOf(planned),
          restoreSeconds,
          ...(partial && { partial }),
        });
      }
    });
  }
  return { streams, seconds: { start, read, restore, restart, compare: sinceComparison() + comparedEarly } };
}

/** Starts an empty server with these accounts. Throws SERVER_NOT_FOUND, SERVER_START_FAILED. */
async function startDrillServer(binary: string, accounts: number, secret: string): Promise<LocalServer> {
  return await LocalServer.start({
    binary,
    secret,
    accounts: Array.from({ length: accounts }, (_, index) => {
      return { name: `ACCOUNT${index}`, users: [{ user: userOf(index), password: secret }] };
    }),
    // Large enough for every reservation and message.
    maxFileStore: Number.MAX_SAFE_INTEGER,
    maxMemoryStore: Number.MAX_SAFE_INTEGER,
    maxPayload: 64 * 1024 * 1024,
  });
}

/** Connects to one of the accounts. Ignores the environment. */
async function openDrillSession(
  { signal }: Context,
  server: LocalServer,
  account: number,
  password: string,
): Promise<Session> {
  const environment = {};
  const flags = { server: server.url, context: false as const, user: userOf(account), password };
  return await openSettingsSession(resolveConnectionSettings(flags, environment), { environment, signal });
}

/**
 * Finds the server that the backup came from, or else another patch of it, or else the one that came with Relight.
 * `wanted`: this one instead. Throws USAGE, SERVER_NOT_FOUND, CANCELLED.
 */
async function findDrillServer(
  { signal }: Context,
  backedUpFrom: string | undefined,
  wanted: string | undefined,
  onStep: (text: string) => void,
): Promise<FoundServer> {
  const from = backedUpFrom === undefined ? undefined : parseServerVersion(backedUpFrom);
  if (wanted !== undefined || from === undefined) return await findServer({ version: wanted, onStep, signal });
  const minor = `${from.major}.${from.minor}`;
  const exact = await findServer({ version: `${minor}.${from.patch}`, onStep, signal }).catch(
    ignoring("SERVER_NOT_FOUND"),
  );
  try {
    return exact ?? (await findServer({ version: minor, onStep, signal }));
  } catch (error) {
    const bundled = isRelightError(error, "SERVER_NOT_FOUND") && (await findBundledServer());
    if (!bundled) throw error;
    onStep(`nats-server ${minor} is not available, using ${bundled.version} instead`);
    return bundled;
  }
}

const userOf = (account: number): string => `drill${account}`;
