import { ignoring } from "../errors.ts";
import { inEachAccount } from "../jetstream/accounts/in-each-account.ts";
import type { Session } from "../jetstream/session.ts";
import { anyAsideSubject } from "../jetstream/set-aside-config.ts";
import {
  keepsWaiting,
  restoreRun,
  type UnfinishedRestore,
  unfinishedWithConsumers,
} from "../jetstream/unfinished-restore.ts";
import type { Alarm } from "../maintenance/overview/alarm.ts";
import { isUnfinished } from "../maintenance/overview/unfinished-alarms.ts";
import { noticeValidMs } from "../repository/restores/restores-under-way.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import type { AgentAccount } from "./agent-accounts.ts";
import type { JobContext } from "./job-context.ts";

const pauseMs = { shortest: 3_000, longest: 60_000 };
/** A look takes the servers' time too, so many accounts are asked less often. */
const pausePerLook = 20;
/** An account that refuses the agent is not tried more often than this. */
const reconnectMs = 60_000;
/** How long a stream must stay as it is. A restore that is alive may fail to answer once. */
const lastsMs = { killed: 1_000, unknown: noticeValidMs, running: Number.POSITIVE_INFINITY };

interface Sighting {
  readonly account: string;
  readonly stream: string;
  readonly run: UnfinishedRestore["run"];
}

/** Looks for streams that a killed restore has left blocked or missing. The next backup may be hours away. */
export class UnfinishedWatch {
  readonly #context: JobContext;
  /** When each sighting was first made, by stream and run. */
  #since = new Map<string, number>();
  readonly #triedAt = new WeakMap<AgentAccount, number>();
  /** Sessions whose user may not list names. Each try would be an error in the server's log. */
  readonly #refused = new WeakSet<Session>();

  constructor(context: JobContext) {
    this.#context = context;
  }

  /** Keeps `view.seen` up to date until the signal is aborted. Never throws. */
  async run(): Promise<void> {
    const { clock, signal } = this.#context;
    for (let tookMs = 0; ;) {
      const ms = Math.min(Math.max(pauseMs.shortest, pausePerLook * tookMs), pauseMs.longest);
      await clock.sleep(this.#since.size > 0 ? pauseMs.shortest : ms, signal);
      if (signal.aborted) break;
      const began = clock.monotonic();
      await this.#look().catch(ignoring("CANCELLED"));
      tookMs = clock.monotonic() - began;
    }
    this.#context.view.seen = undefined;
  }

  /** An account that does not answer counts as not seen. Throws CANCELLED. */
  async #look(): Promise<void> {
    const { accounts, view, clock } = this.#context;
    const request = { accounts: accounts.all, concurrency: 8 };
    const { done } = await inEachAccount(this.#context, request, (account) => this.#lookInto(account));
    const looked = done.flatMap((one) => one ?? []);
    const sightings = looked.flatMap((one) => one.sightings);
    const now = clock.monotonic();
    const idOf = (one: Sighting): string => `${one.run} ${keyOf(one)}`;
    this.#since = new Map(sightings.map((one) => [idOf(one), this.#since.get(idOf(one)) ?? now]));
    const announced = new Set(view.facts.merging.map(keyOf));
    const told = new Set(view.facts.newest.alarms?.content.lasting.filter(isUnfinished).map(toldKey));
    const left = sightings.filter((one) => {
      // An alarm of an earlier agent goes on without a gap.
      if (one.run !== "running" && told.has(keyOf(one))) return true;
      if (one.run === "unknown" && announced.has(keyOf(one))) return false;
      return now - (this.#since.get(idOf(one)) ?? now) >= lastsMs[one.run];
    });
    view.seen = { accounts: new Set(looked.map(({ account }) => account)), left };
  }

  async #lookInto(
    from: AgentAccount,
  ): Promise<{ readonly account: string; readonly sightings: readonly Sighting[] } | undefined> {
    const { accounts, view, clock } = this.#context;
    const now = clock.monotonic();
    if (accounts.connected([from]).length === 0 && now >= (this.#triedAt.get(from) ?? -Infinity) + reconnectMs) {
      this.#triedAt.set(from, now);
      await accounts.session(this.#context, from);
    }
    const [connected] = accounts.connected([from]);
    if (connected === undefined || this.#refused.has(connected.session)) return undefined;
    const { account, session } = connected;
    const { api } = session;
    const marked = await api.streamNames({ subject: anyAsideSubject }).catch(ignoring("PERMISSION_DENIED"));
    if (marked === undefined) return void this.#refused.add(session);
    // A stream without subjects, a deleted one, or one with held consumers is known only to the repository.
    const own = (named: readonly Pick<Sighting, "account" | "stream">[]): readonly string[] =>
      named.filter((one) => one.account === account).map(({ stream }) => stream);
    const noted = own([...view.facts.merging, ...view.facts.abandoned]);
    const sightings: Sighting[] = [];
    for (const stream of new Set([...marked, ...noted, ...own(view.facts.blocked)])) {
      const info = await api.streamInfo(stream).catch(ignoring("STREAM_NOT_FOUND"));
      const found = info && (await unfinishedWithConsumers(api, info));
      if (found && keepsWaiting(found)) sightings.push({ account, stream, run: found.run });
      if (!info && noted.includes(stream)) sightings.push({ account, stream, run: await restoreRun(api, stream) });
    }
    return { account, sightings };
  }
}

const toldKey = ({ account, stream }: Alarm): string => `${account}/${stream}`;
