import { setTimeout as sleep } from "node:timers/promises";
import { bucketKind } from "../../archive/read/bucket-content.ts";
import { asRelightError } from "../../errors.ts";
import { isOlderJwt } from "../../jetstream/accounts/account-jwt.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { asideStage } from "../../jetstream/aside.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import { restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { countText, nameList, shortNameList } from "../../text/text.ts";
import { unlessCancelled } from "../plan/live-copies.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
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

/** How long copies get to reach the origins that are there. A server tries again after 10 s or more. */
const reachMs = 45_000;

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
  let until: number | undefined;
  await inParallel([...Map.groupBy(streams, ({ stream }) => stream.account)], 4, async ([account, own]) => {
    const open = new Set(own);
    try {
      await using session = await run.open(account);
      const target = await run.observe(session, account);
      for (const one of own) {
        const about = one.stream.name;
        let info = targetStreams(target).byName.get(one.stream.stream);
        const texts = info
          ? await compareStream(run, session, target, one, info)
          : ["it is missing, or does not answer"];
        differences.push(...texts.map((text) => ({ about, text })));
        const mayReach =
          one.stream.origins.length === (info ? linksOf(info).length : 0) &&
          one.stream.origins.every(({ origin }) => isThere(origin));
        while (info && mayReach && unreached(info).length > 0) {
          until ??= Date.now() + reachMs;
          if (Date.now() > until) break;
          await sleep(250, undefined, { signal: run.options.signal });
          info = await session.api.findStream(one.stream.stream);
        }
        waiting.push(...(info ? unreached(info) : []).map((text) => ({ about, text })));
        open.delete(one);
        garbage.used(1);
      }
    } catch (error) {
      run.options.signal?.throwIfAborted();
      unlessCancelled(error);
      const text = `it could not be compared: ${asRelightError(error).message}`;
      differences.push(...[...open].map(({ stream }) => ({ about: stream.name, text })));
    }
  });
  const copies = streams.filter(({ stream: { backup } }) => backup?.config.mirror || backup?.config.sources?.length);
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
  const jwts = await resolvers.newest(accounts.map(({ target }) => target));
  return accounts.flatMap(({ target, name: about }) => {
    const [lacking, there] = [resolvers.lacking(target), jwts.get(target)];
    if (lacking.length > 0) return [{ about, text: `its JWT is missing on ${shortNameList(lacking)}` }];
    const isOld = there === undefined || isOlderJwt(there, run.jwts.get(target) ?? "");
    return isOld ? [{ about, text: "the servers have an older JWT of it, or none" }] : [];
  });
}

async function compareStream(
  run: SiteRun,
  session: Session,
  target: RestoreTarget,
  { stream, isMerged, created }: Compared,
  info: StreamInfo,
): Promise<string[]> {
  if (asideStage(info.config) || restoreLeftover(info.config)) return ["its restore has not ended"];
  // A merge has read its stream back. A live bucket gets its values as new revisions, and may stay shorter.
  const isShort = info.state.last_seq < (stream.backup?.lastSequence ?? 0) && !bucketKind(info.config);
  if (isMerged) return isShort ? ["it ends before its backup does"] : [];
  const source = run.sourceOf(stream.states[0] as StreamState);
  const { plan, facts } = prepareRestore(source, await source.describe(), target, run.optionsFor("skip"));
  const texts: string[] = [];
  const verdict = await run.judge(session, stream, info, created);
  if (verdict === "partial" || verdict === "other") texts.push("it does not have the last messages of its backup");
  const { retention = "limits", max_msgs_per_subject: perSubject = -1, allow_msg_ttl, allow_rollup_hdrs } = info.config;
  const keepsAll = retention === "limits" && perSubject <= 0 && !allow_msg_ttl && !allow_rollup_hdrs;
  if (keepsAll && info.state.first_seq <= facts.firstSequence && info.state.messages < facts.messages) {
    texts.push(`it has ${countText(info.state.messages, "message")}, and its backup has ${facts.messages}`);
  }
  const expected = stream.home === undefined ? plan.config : { ...plan.config, placement: null };
  const fields = differingFields(comparable(expected), comparable(info.config));
  if (fields.length > 0) texts.push(`its configuration differs in ${nameList(fields)}`);
  const lasting = facts.consumers.filter(
    ({ name, config }) => config.durable_name && !config.inactive_threshold && plan.expected.consumers.includes(name),
  );
  const names = new Set(lasting.length > 0 ? await session.api.consumerNames(stream.stream) : []);
  const missing = lasting.map(({ name }) => name).filter((name) => !names.has(name));
  return missing.length > 0
    ? [...texts, `it lacks ${missing.length === 1 ? "the consumer" : "the consumers"} ${shortNameList(missing)}`]
    : texts;
}

/** A restore may set where a source starts, and says so itself. */
const comparable = (config: StreamConfig): ReturnType<typeof comparedStream> =>
  comparedStream({ ...config, sources: config.sources?.map(({ opt_start_seq: _, ...source }) => source) ?? null });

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
      ({ name, error }) => `it has not reached its origin ${name}${error?.description ? `: ${error.description}` : ""}`,
    );
}
