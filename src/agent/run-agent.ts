import { stallText } from "../backup/follow/follow-text.ts";
import { type Stall, unexplained } from "../backup/follow/watchdog.ts";
import { type Whereabouts, withWhereabouts } from "../hints/suggested-commands.ts";
import { noFacts, type RepositoryFacts } from "../maintenance/overview/facts.ts";
import { actAs } from "../repository/history/operation.ts";
import { rememberLocation } from "../repository/known-locations.ts";
import { strictestLossMs } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { untilMoved } from "../repository/sites/until-moved.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { shardText } from "../repository/snapshots/shard.ts";
import { ageOf } from "../repository/snapshots/times.ts";
import { guardedStore } from "../repository/store/guarded-store.ts";
import type { Store } from "../repository/store/store.ts";
import type { EventContext } from "../system/context.ts";
import { shortNameList } from "../text/text.ts";
import { AgentAccounts } from "./agent-accounts.ts";
import { agentWhereabouts } from "./agent-hint-args.ts";
import { type AgentHost, openConfigured } from "./agent-host.ts";
import { agentLeases, holderText } from "./agent-lease.ts";
import { AgentSite } from "./agent-site.ts";
import type { AgentSettings, RepositorySettings } from "./configuration/settings.ts";
import { CoverageWatch } from "./coverage-watch.ts";
import { Metrics } from "./http/metrics.ts";
import { ProcessMetrics } from "./http/process-metrics.ts";
import { serveStatus } from "./http/status-server.ts";
import type { AgentContext, AgentEvent, JobContext, Report } from "./job-context.ts";
import { channelsOf, publishOnce } from "./notifications/channels.ts";
import { alarmOrigin } from "./notifications/messages.ts";
import { StartAlarm } from "./notifications/start-alarm.ts";
import { openingFaults } from "./open-at-start.ts";
import type { AgentLease } from "./optional-lease.ts";
import { RepositoryView } from "./repository-view.ts";
import { Scheduler } from "./scheduler.ts";
import { workOfShards } from "./shard-mailbox.ts";
import { waitAtStart } from "./wait-at-start.ts";
import { workUnderLease } from "./work-under-lease.ts";

/** The signal ends the agent. */
export type RunContext = AgentContext &
  EventContext<AgentEvent> &
  Pick<JobContext, "end"> & { readonly processMetrics?: ProcessMetrics };

/** An agent that stands by reads the repository this often, for its metrics. */
const standByMs = 30_000;
/** An agent that starts has this long to reach the lease, before it raises an alarm. */
const startMs = 60_000;
/** The agent's loop looks at everything more often than this, unless the store is very slow. */
const hangingMs = 15 * 60_000;
const namesShown = 100;

/**
 * Does the agent's work until the signal ends it. Of several agents of one shard, one works. It waits for a store
 * that fails, and while the repository is a substitute. Throws what else opening the repository throws, what `siteAtStart` throws, SITE_CHANGED, and USAGE if the
 * port is taken. Other errors are events.
 */
export async function runAgent(context: RunContext, settings: AgentSettings, host: AgentHost): Promise<void> {
  for (let wasReplaced = false; !context.signal.aborted; wasReplaced = true) {
    // Nothing that the agent knows applies to another repository, so it starts again, and waits for the confirmation.
    const replaced = new AbortController();
    const signal = AbortSignal.any([context.signal, replaced.signal]);
    const start = { wasReplaced, onReplaced: () => replaced.abort() };
    await actAs({ via: "agent" }, () => runWithRepository({ ...context, signal }, settings, host, start)).catch(
      (error: unknown) => {
        if (!replaced.signal.aborted) throw error;
      },
    );
    if (!replaced.signal.aborted) return;
  }
}

async function runWithRepository(
  context: RunContext,
  settings: AgentSettings,
  host: AgentHost,
  { wasReplaced, onReplaced }: { readonly wasReplaced: boolean; readonly onReplaced: () => void },
): Promise<void> {
  const changed = new AbortController();
  const running = { ...context, signal: AbortSignal.any([context.signal, changed.signal]) };
  const { signal, clock, onEvent, processMetrics = new ProcessMetrics(host.version) } = running;
  let siteName = settings.siteName;
  const whereaboutsOf = (facts: RepositoryFacts, account: string | null): Whereabouts => ({
    ...agentWhereabouts(settings, facts, account),
    siteName,
  });
  let inText = (text: string): string => text;
  let noteFailure: RepositoryView["noteFailure"] | undefined;
  const report: Report = (kind, said, given, details) => {
    if (kind === "trouble" || kind === "backup-failed" || details?.failed)
      noteFailure?.({ text: said, hint: given || "Check the agent's log." });
    const text = inText(said);
    const hint = given && withWhereabouts(inText(given), whereaboutsOf(noFacts, null));
    onEvent?.({
      kind,
      at: new Date(clock.now()).toISOString(),
      text,
      ...(hint === undefined ? {} : { hint }),
      ...details,
    });
  };
  const confirm = async (): Promise<void> => await lease?.confirm();
  let lease: AgentLease | undefined;
  const prepared = await host.preparePage(settings);
  await prepared.loadToken((text) => report("warning", text));
  const announce = (port: number): StartAlarm => {
    report("page", `web UI available at ${prepared.address(port)}`, prepared.tokenHint(port));
    const origin = alarmOrigin(settings, prepared.address(port));
    const channels = channelsOf(settings.alarms, origin, publishOnce({ signal, clock }, settings), running);
    return new StartAlarm(
      clock,
      channels,
      report,
      Math.min(startMs, strictestLossMs(settings.targets)),
      settings.shard,
    );
  };
  let announced: StartAlarm | undefined;
  const open = async (place: RepositorySettings, wrap: (store: Store) => Store): Promise<Repository> => {
    const opened = await openConfigured(host, place, wrap);
    await opened.keyRing.admitMessages();
    return opened;
  };
  // Unlike all other writes, those of the lease and the list of sites cannot wait for the lease.
  const openStore = (): Promise<Store> => host.openStore(settings.repository);
  let store = await openStore();
  let whole: Repository | undefined;
  const openMain = async (): Promise<void> => {
    whole = await open(settings.repository, (unguarded) => (store = unguarded));
  };
  const usedPort = await waitAtStart(openingFaults(running, openStore, openMain, wasReplaced), {
    listen: settings.listen,
    page: prepared,
    report,
    processMetrics,
    alarmAt: (port) => {
      announced = announce(port);
      return announced;
    },
  });
  if (signal.aborted || whole === undefined) return;
  whole.keyRing.replaced.addEventListener("abort", onReplaced);
  await rememberLocation(store);
  const site = await AgentSite.find(running, whole, settings, {
    report,
    onChange: (why) => changed.abort(why),
  });
  if (site === undefined) return;
  const { number, name } = site.unleased.site;
  if (site.isOneOfMany) siteName = name;
  // What a person does in the web UI needs no lease, like a command. So it also works on an agent that stands by.
  const { unleased } = site;
  const repository = untilMoved(unleased, (why) => changed.abort(why)).wrapped((inner) => guardedStore(inner, confirm));
  const { shard } = settings;
  const { own, whole: leading } = agentLeases(unleased.store, shard, report);
  lease = own;
  const view = new RepositoryView(repository, whereaboutsOf, running);
  inText = (text) => view.facts.site?.names.inText(text) ?? text;
  noteFailure = (failure) => view.noteFailure(failure);
  let scheduler: Scheduler | undefined;
  const metrics = new Metrics(
    {
      view,
      isWorking: () => scheduler !== undefined,
      isPaused: () => scheduler?.isPaused === true,
    },
    processMetrics,
  );
  await using page = prepared.open(unleased, view, {
    log: (text, kind = "warning") => report(kind, text),
    work: () => (shard ? workOfShards(unleased, view, settings.backup) : scheduler),
  });
  const listen = { ...settings.listen, port: usedPort ?? settings.listen.port };
  await using server = await serveStatus(listen, {
    tls: prepared.tls,
    others: page.handle,
    metrics: async () => ({ type: metrics.registry.contentType, text: await metrics.registry.metrics() }),
    health: () => {
      const stalls = scheduler?.stalls ?? [];
      // Starting again fixes no credentials and no store, and loses what waits in memory.
      const isStuck = ({ cause, since }: Stall): boolean =>
        cause.code === unexplained && ageOf(since, view.now) > hangingMs;
      const hangs = scheduler && (clock.monotonic() - scheduler.tickedAt > hangingMs || stalls.some(isStuck));
      const lines = stalls.map(
        (one) =>
          `continuous backup stalled for ${shortNameList(one.streams.map(keyOf), namesShown)}: ${stallText(one)}`,
      );
      return { fault: hangs ? "the agent is stuck" : undefined, troubles: lines.map(inText) };
    },
    readiness: () => (view.isRead && !view.trouble ? undefined : "the repository is not loaded yet or is unreadable"),
  });
  const startAlarm = announced ?? announce(server.port);
  // The first site's alarms keep their name when another site comes.
  const origin = alarmOrigin(settings, prepared.address(server.port), number > 1 ? name : undefined);
  const coverage = new CoverageWatch({ signal, clock, settings, repository: unleased, view, report });
  let isWaiting = false;
  const standBy = async (): Promise<void> => {
    while (!signal.aborted) {
      if (!scheduler) await view.refresh().catch(() => {});
      if ((isWaiting || (shard && scheduler)) && !view.trouble) await coverage.look({ isWorking: !isWaiting });
      await clock.sleep(standByMs, signal);
      if (!signal.aborted) await site.lookAgain(scheduler !== undefined, () => view.outdate());
    }
  };
  const standingBy = standBy();
  /** A shard does the work for the whole repository whenever no other agent does. */
  const lead = async (of: AgentLease, shard: Scheduler, context: JobContext, end: AbortSignal): Promise<void> => {
    const guard = (some: Store): Store => guardedStore(some, of.confirm);
    const what = "alarms, verification, retention and copies";
    const onWait = (other?: Uint8Array): void =>
      report("settings", `${what} are handled by another agent (${holderText(other)})`);
    await workUnderLease(of, { signal: end, clock, onWait }, async (held) => {
      report("working", `this shard now handles ${what} for all shards`);
      const openRepository: JobContext["openRepository"] = (other) => open(other, guard);
      const guarded = repository.through(guard(store));
      await shard.lead({ ...context, signal: held, repository: guarded, confirm: of.confirm, openRepository });
    });
  };
  await workUnderLease(
    lease,
    {
      signal,
      clock,
      onTrouble: ({ message, hint }) => report("trouble", message, hint),
      onAsked: (error) => startAlarm.see(error),
      onWait: (other) => {
        isWaiting = true;
        report("waiting", `on standby: another agent is active (${holderText(other)})`);
      },
    },
    async (held) => {
      const isTakeover = isWaiting;
      isWaiting = false;
      report(
        "working",
        `agent is active for repository ${repository.store.address}${shard ? ` as shard ${shardText(shard)}` : ""}`,
      );
      await using accounts = new AgentAccounts(settings);
      const context: JobContext = {
        signal: held,
        clock,
        settings,
        repository,
        view,
        accounts,
        tool: host.tool,
        report,
        origin,
        confirm,
        confirmSite: (servers, signal) => site.confirm(servers, { signal }),
        end: running.end,
        openRepository: (other) => open(other, (store) => guardedStore(store, confirm)),
        onDone: (job, seconds, ok) => processMetrics.recordJob(job, seconds, ok),
        onBytesAdded: (bytes) => processMetrics.recordAddedBytes(bytes),
      };
      scheduler = new Scheduler(context);
      // Nothing has shown yet that this host can back up, and the other agent's failed attempts count for the schedule.
      if (isTakeover) scheduler.backUpNow();
      const stop = new AbortController();
      const led = leading && lead(leading, scheduler, context, AbortSignal.any([held, stop.signal]));
      try {
        await scheduler.run();
      } finally {
        stop.abort();
        await led;
        scheduler = undefined;
      }
    },
  );
  await standingBy;
  if (!context.signal.aborted) changed.signal.throwIfAborted();
}
