import { bucketKind } from "../../archive/read/bucket-content.ts";
import { asRelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { isOlderJwt } from "../../jetstream/accounts/account-jwt.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isCopy } from "../../jetstream/copies/is-copy.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { clockOf } from "../../system/context.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { until } from "../../system/until.ts";
import { shortNameList } from "../../text/text.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { compareStream } from "../send/compare/compare-stream.ts";
import { judgeDeviations } from "../send/compare/deviation.ts";
import { Resolvers } from "./resolvers.ts";
import type { PlannedAccount } from "./site-plan.ts";
import type { SiteRun } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

/** The site after the restore, as its servers show it. What was not restored is not compared. */
export interface SiteComparison {
  /** How many were compared. */
  readonly accounts: number;
  readonly streams: number;
  /** How many of the streams copy from others. */
  readonly copies: number;
  /** `about`: the name of an account or a stream. */
  readonly differences: readonly { readonly about: string; readonly text: string }[];
  /** Copies that have not reached an origin, with the server's reason if it has one. */
  readonly waiting: readonly { readonly about: string; readonly text: string }[];
}

export interface Compared {
  readonly stream: SiteStream;
  /** A merge keeps the live configuration, and may move messages. */
  readonly isMerged: boolean;
  /** The creation time of what this run has restored. */
  readonly created: string | undefined;
}

/** Asks the servers again for every account and stream. `isThere`: whether an origin should answer. Throws CANCELLED. */
export async function compareSite(
  run: SiteRun,
  accounts: readonly PlannedAccount[],
  streams: readonly Compared[],
  isThere: (origin: SiteStream) => boolean,
): Promise<SiteComparison> {
  const differences = await compareJwts(run, accounts);
  const waiting: SiteComparison["waiting"][number][] = [];
  const garbage = new GarbageNudge({ everyBytes: 50 });
  const clock = clockOf(run.options);
  // All copies share one wait, which begins with the first one that needs it.
  let end: number | undefined;
  await inParallel([...Map.groupBy(streams, ({ stream }) => stream.account)], 4, async ([account, own]) => {
    const open = new Set(own);
    try {
      await using session = await run.open(account);
      const target = await run.observe(session, account);
      for (const one of own) {
        const about = one.stream.name;
        let info = targetStreams(target).byName.get(one.stream.stream);
        const texts = info ? await differencesOf(run, session, target, one, info) : [];
        differences.push(...texts.map((text) => ({ about, text })));
        const mayReach =
          one.stream.origins.length === (info ? linksOf(info).length : 0) &&
          one.stream.origins.every(({ origin }) => isThere(origin));
        const hasReached = (now: StreamInfo | undefined): boolean => !now || unreached(now).length === 0;
        if (mayReach && !hasReached(info)) {
          end ??= clock.monotonic() + timings.reachOrigin.withinMs;
          const patience = { ...timings.reachOrigin, withinMs: end - clock.monotonic() };
          info = await until(run.options, patience, () => session.api.findStream(one.stream.stream), hasReached);
        }
        if (info) waiting.push(...unreached(info).map((text) => ({ about, text })));
        else differences.push({ about, text: "the stream is missing or did not respond" });
        if (!info) run.incomplete.add(one.stream.key);
        open.delete(one);
        garbage.used(1);
      }
    } catch (error) {
      run.options.signal?.throwIfAborted();
      ignoreUnlessCancelled(error);
      const text = `failed to compare the stream with its backup: ${asRelightError(error).message}`;
      differences.push(...[...open].map(({ stream }) => ({ about: stream.name, text })));
    }
  });
  const copies = streams.filter(({ stream: { backup } }) => backup && isCopy(backup.config));
  // Without a full resolver, only a connection shows that the servers have an account.
  const opened = new Set(streams.map(({ stream }) => splitIdentity(stream.account).account));
  return {
    accounts: run.hasResolvers ? accounts.length : opened.size,
    streams: streams.length,
    copies: copies.length,
    differences,
    waiting,
  };
}

async function compareJwts(
  run: SiteRun,
  accounts: readonly PlannedAccount[],
): Promise<SiteComparison["differences"][number][]> {
  if (!run.hasResolvers) return [];
  const resolvers = await Resolvers.ask(run.link, run);
  // A leaf node may have accounts in its own file.
  const withJwt = accounts.filter(({ target }) => run.jwts.has(target));
  const jwts = await resolvers.newest(withJwt.map(({ target }) => target));
  return withJwt.flatMap(({ target, name: about }) => {
    const lacking = resolvers.lacking(target);
    const there = jwts.get(target);
    if (lacking.length > 0) return [{ about, text: `the account JWT is missing on ${shortNameList(lacking)}` }];
    const isOld = there === undefined || isOlderJwt(there, run.jwts.get(target) ?? "");
    return isOld ? [{ about, text: "the account JWT on the servers is outdated or missing" }] : [];
  });
}

async function differencesOf(
  run: SiteRun,
  session: Session,
  target: RestoreTarget,
  { stream, isMerged, created }: Compared,
  info: StreamInfo,
): Promise<readonly string[]> {
  if (holderOf(info).kind !== "open") return ["the restore of this stream has not finished"];
  if (isMerged) {
    // A merge has read its stream back. A live bucket gets its values as new revisions, and may stay shorter.
    const lastSequence = bucketKind(info.config) ? 0 : (stream.backup?.lastSequence ?? 0);
    return judgeDeviations(compareStream({ counters: { lastSequence } }, { info })).differences;
  }
  const source = run.sourceOf(stream.states[0] as StreamState);
  const { plan, facts } = prepareRestore(source, await source.describe(), target, { ...run.choices, ifExists: "skip" });
  const verdict = await run.judge(session, stream, info, created);
  const isShort = verdict === "partial" || verdict === "other";
  const { retention = "limits", max_msgs_per_subject: perSubject = -1, allow_msg_ttl, allow_rollup_hdrs } = info.config;
  const keepsAll = retention === "limits" && perSubject <= 0 && !allow_msg_ttl && !allow_rollup_hdrs;
  const fewest = keepsAll && info.state.first_seq <= facts.firstSequence ? facts.messages : 0;
  const lasting = facts.consumers.filter(
    ({ name, config }) => config.durable_name && !config.inactive_threshold && plan.expected.consumers.includes(name),
  );
  const names = lasting.length > 0 ? await session.api.consumerNames(stream.stream) : [];
  // Clients may be at work already, so the positions of consumers say nothing any more.
  const deviations = compareStream(
    {
      counters: { messages: { backedUp: facts.messages, fewest } },
      config: { values: plan.config },
      consumers: lasting.map(({ name }) => ({ name })),
    },
    { info, consumers: names.map((name) => ({ name })) },
  );
  const { differences } = judgeDeviations(deviations, { "removed-messages": "ignore", "consumer-added": "ignore" });
  const hasLostFirst = keepsAll && facts.messages > 0 && info.state.first_seq > facts.firstSequence;
  const isPurged = hasLostFirst && !limitsExplain(info, facts.firstTime, clockOf(run.options).now());
  if (isShort || isPurged) run.incomplete.add(stream.key);
  if (isShort) return ["the stream is missing the last messages of its backup", ...differences];
  const purged = `the stream is missing backed-up messages before sequence ${info.state.first_seq}. Pass ${Flag.ifExists} merge to restore them`;
  return isPurged ? [purged, ...differences] : differences;
}

/** Whether a limit may have removed the oldest messages. `firstTime`: of the first one in the backup. Pure. */
function limitsExplain({ config, state, ts }: StreamInfo, firstTime: string | null, now: number): boolean {
  const ageMs = (Date.parse(String(ts)) || now) - Date.parse(firstTime ?? "");
  const hasExpired = (config.max_age ?? 0) > 0 && !(ageMs < Number(config.max_age) / 1e6);
  // One large message can push out many small ones. A schedule is removed when it has fired.
  const isNearlyFull = state.messages >= limitOf(config.max_msgs) / 2 || state.bytes >= limitOf(config.max_bytes) / 2;
  return hasExpired || isNearlyFull || Boolean(config.allow_msg_schedules);
}

interface LinkState {
  readonly name: string;
  /** Nanoseconds since the last contact. Negative: there was none. */
  readonly active?: number;
  readonly error?: { readonly description?: string } | null;
}

const linksOf = ({ mirror, sources }: StreamInfo): readonly LinkState[] =>
  (mirror ? [mirror] : (sources ?? [])) as LinkState[];

function unreached(info: StreamInfo): string[] {
  return linksOf(info)
    .filter(({ active = -1 }) => active < 0 && !info.config.sealed)
    .map(
      ({ name, error }) =>
        `not yet connected to origin stream ${name}${error?.description ? `: ${error.description}` : ""}`,
    );
}
