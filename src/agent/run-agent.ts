import { withWhereabouts } from "../hints/suggested-commands.ts";
import type { AlarmOrigin } from "../maintenance/overview/alarm.ts";
import { noFacts } from "../maintenance/overview/facts.ts";
import { strictestLossMs } from "../repository/reports/targets.ts";
import { shardText } from "../repository/snapshots/shard.ts";
import { guardedStore } from "../repository/store/guarded-store.ts";
import type { Store } from "../repository/store/store.ts";
import type { EventContext } from "../system/context.ts";
import { AgentAccounts } from "./agent-accounts.ts";
import { type AgentHost, openConfigured } from "./agent-host.ts";
import { agentLeases, holderText } from "./agent-lease.ts";
import { agentWhereabouts } from "./agent-whereabouts.ts";
import type { AgentSettings } from "./configuration/settings.ts";
import { Metrics } from "./http/metrics.ts";
import { serveStatus } from "./http/status-server.ts";
import type { AgentContext, AgentEvent, JobContext, Report } from "./job-context.ts";
import { channelsOf, publishOnce } from "./notifications/channels.ts";
import { alarmOrigin } from "./notifications/messages.ts";
import { StartAlarm } from "./notifications/start-alarm.ts";
import type { AgentLease } from "./optional-lease.ts";
import { RepositoryView } from "./repository-view.ts";
import { Scheduler } from "./scheduler.ts";
import { workOfShards } from "./shard-post.ts";
import { rememberPlace } from "./store-faults.ts";
import { waitAtStart } from "./wait-at-start.ts";
import { workUnderLease } from "./work-under-lease.ts";

/** The signal ends the agent. */
export type RunContext = AgentContext & EventContext<AgentEvent>;

/** An agent that stands by reads the repository this often, for its metrics. */
const standByMs = 30_000;
/** An agent that starts has this long to reach the lease, before it raises an alarm. */
const startMs = 60_000;
/** The agent's loop looks at everything more often than this, unless the store is very slow. */
const hangingMs = 15 * 60_000;

/**
 * Does the agent's work until the signal ends it. Of several agents of one shard, one works. It waits for a store
 * that fails. Throws what else opening the repository throws, and USAGE if the port is taken. Later errors are events.
 */
export async function runAgent(running: RunContext, settings: AgentSettings, host: AgentHost): Promise<void> {
  const { signal, clock, onEvent } = running;
  const whereabouts = agentWhereabouts(settings, noFacts, null);
  let inText = (text: string): string => text;
  const report: Report = (kind, said, given, outcome) => {
    const [text, hint] = [inText(said), given && withWhereabouts(inText(given), whereabouts)];
    onEvent?.({
      kind,
      at: new Date(clock.now()).toISOString(),
      text,
      ...(hint === undefined ? {} : { hint }),
      ...outcome,
    });
  };
  const confirm = async (): Promise<void> => await lease?.confirm();
  let lease: AgentLease | undefined;
  const prepared = await host.preparePage(settings);
  const announce = (port: number): { readonly origin: AlarmOrigin; readonly startAlarm: StartAlarm } => {
    report("page", `the page is at ${prepared.address(port)}`);
    const origin = alarmOrigin(settings, prepared.address(port));
    const channels = channelsOf(settings.alarms, origin, publishOnce({ signal, clock }, settings), running);
    return {
      origin,
      startAlarm: new StartAlarm(
        clock,
        channels,
        report,
        Math.min(startMs, strictestLossMs(settings.targets)),
        settings.shard,
      ),
    };
  };
  let announced: ReturnType<typeof announce> | undefined;
  const usedPort = await waitAtStart(running, await host.openStore(settings.repository), {
    listen: settings.listen,
    page: prepared,
    report,
    alarmAt: (port) => {
      announced = announce(port);
      return announced.startAlarm;
    },
  });
  if (signal.aborted) return;
  let unguarded: Store | undefined;
  const repository = await openConfigured(host, settings.repository, (store) => {
    unguarded = store;
    return guardedStore(store, confirm);
  });
  await rememberPlace(repository.store);
  // Unlike all other writes, those of the lease cannot wait for it.
  const store = unguarded ?? repository.store;
  const { shard } = settings;
  const { own, whole } = agentLeases(store, shard, report);
  lease = own;
  const view = new RepositoryView(repository, (facts, account) => agentWhereabouts(settings, facts, account), running);
  inText = (text) => view.facts.site?.names.inText(text) ?? text;
  let scheduler: Scheduler | undefined;
  const metrics = new Metrics({
    view,
    isWorking: () => scheduler !== undefined,
    isPaused: () => scheduler?.isPaused === true,
  });
  // What a person does on the page needs no lease, like a command. So it also works on an agent that stands by.
  const unleased = repository.through(store);
  await using page = prepared.open(unleased, view, {
    log: (text) => report("warning", text),
    work: () => (shard ? workOfShards(unleased, view, settings.backup) : scheduler),
  });
  const listen = { ...settings.listen, port: usedPort ?? settings.listen.port };
  await using server = await serveStatus(listen, {
    tls: prepared.tls,
    others: page.handle,
    metrics: async () => ({ type: metrics.registry.contentType, text: await metrics.registry.metrics() }),
    health: () => (scheduler && clock.monotonic() - scheduler.tickedAt > hangingMs ? "the agent hangs" : undefined),
    readiness: () => (view.isRead && !view.trouble ? undefined : "the repository has not been read, or cannot be read"),
  });
  const { origin, startAlarm } = announced ?? announce(server.port);
  const standBy = async (): Promise<void> => {
    while (!signal.aborted) {
      if (!scheduler) await view.refresh().catch(() => {});
      await clock.sleep(standByMs, signal);
    }
  };
  const standingBy = standBy();
  /** A shard does the work for the whole repository whenever no other agent does. */
  const lead = async (of: AgentLease, shard: Scheduler, context: JobContext, end: AbortSignal): Promise<void> => {
    const guard = (some: Store): Store => guardedStore(some, of.confirm);
    const what = "alarms, verification, retention and copies";
    const onWait = (other?: Uint8Array): void =>
      report("settings", `another agent does the ${what}: ${holderText(other)}`);
    await workUnderLease(of, { signal: end, clock, onWait }, async (held) => {
      report("working", `this shard does the ${what} for all shards`);
      const openRepository: JobContext["openRepository"] = (other) => openConfigured(host, other, guard);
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
      onWait: (other) => report("waiting", `another agent works: ${holderText(other)}`),
    },
    async (held) => {
      report("working", `working on ${repository.store.address}${shard ? ` as shard ${shardText(shard)}` : ""}`);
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
        openRepository: (other) => openConfigured(host, other, (store) => guardedStore(store, confirm)),
        onDone: (job, seconds, ok) => metrics.done(job, seconds, ok),
      };
      scheduler = new Scheduler(context);
      const stop = new AbortController();
      const leading = whole && lead(whole, scheduler, context, AbortSignal.any([held, stop.signal]));
      try {
        await scheduler.run();
      } finally {
        stop.abort();
        await leading;
        scheduler = undefined;
      }
    },
  );
  await standingBy;
}
