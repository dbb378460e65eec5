import { asRelightError } from "../../errors.ts";
import { askLoadFailures, failedToLoad, type LoadFailures } from "../../jetstream/accounts/load-failures.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupDescription } from "../../source/backup-source.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { clockOf } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { type Decision, decideStream } from "../create/decide-stream.ts";
import { unlimitedAccount, withStreamUsage } from "../plan/account-limits.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { describeTargetServer } from "../plan/observe-target.ts";
import { checkCopying } from "../plan/plan-checks.ts";
import { prepareRestore } from "../plan/prepare-restore.ts";
import { codedRemarks, withRemarkCodes } from "../plan/remarks.ts";
import type { Refusal, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { quotaClaim, shareQuota } from "../plan/share-quota.ts";
import { pinToHomeCluster, type ResolvedTarget } from "../plan/stream-address.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { temporaryOf, withoutStreams } from "../swap/name-keeper.ts";
import { connectedCluster } from "../target/observe-targets.ts";
import { resolveTarget } from "../target/resolve-target.ts";
import { accountWith, whyClosed, withHosts } from "./account-target.ts";
import type { Demand } from "./plan-capacity.ts";
import type { PlannedAccount, PlannedStream } from "./site-plan.ts";
import type { SiteRun } from "./site-run.ts";
import { mayPass } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

export interface PlannedWithDemand {
  readonly planned: PlannedStream;
  /** Undefined if nothing of it is sent. */
  readonly demand?: Demand | undefined;
}

/** The streams of one account in one domain. */
export interface AccountStreams {
  readonly account: PlannedAccount;
  readonly streams: readonly SiteStream[];
  /** False: the servers say that the account has no stream there, so nobody needs to connect. */
  readonly isLookedAt: boolean;
}

export const refusalOf = (error: unknown): Refusal => {
  const { code, message, hint } = asRelightError(error);
  return { code: code.toLowerCase().replaceAll("_", "-"), text: message, hint };
};

const startsText =
  "opt_start_seq is set on the sources to keep this memory stream from re-copying all messages. Remove the setting once each source has delivered a new message";

/** Plans them as the engine will, from the limits in the JWT where the site lacks the account. Throws CANCELLED. */
export async function planStreams(
  run: SiteRun,
  { account, streams, isLookedAt }: AccountStreams,
): Promise<PlannedWithDemand[]> {
  const refuseAll = (refusal: Refusal): PlannedWithDemand[] => streams.map((one) => refused(one, refusal));
  const identity = streams[0]?.account ?? "";
  const jwt = run.jwts.get(splitIdentity(identity).account);
  if (account.refusal) return refuseAll(account.refusal);
  const closed = jwt === undefined ? undefined : whyClosed(jwt, clockOf(run.options).now());
  if (closed) return refuseAll(closed);
  await using opened = new ResourceStack();
  const empty = {
    ...describeTargetServer(new JetStreamApi(run.access.system)),
    account: unlimitedAccount,
    streams: [],
    missing: [],
  };
  let seen = withHosts(empty, run.hostsOf(identity));
  let session: Session | undefined;
  try {
    session = isLookedAt ? opened.use(await run.open(identity)) : undefined;
    if (session) seen = await run.observeSettled(session, identity, streams);
  } catch (error) {
    ignoreUnlessCancelled(error);
    // A leaf domain that has outlived its hub can be reached only after the push. An unseen one may still be connecting.
    if (!run.lacking.has(account.target) && run.hostsOf(identity).length > 0) return refuseAll(refusalOf(error));
    session = undefined;
  }
  const coming = streams.flatMap(({ backup }) => (backup ? [[backup.config.name, backup.config] as const] : []));
  // The engine removes what a killed swap has left, which may hold a stream's subjects.
  const temporary = streams.flatMap(({ stream }) => temporaryOf(seen, stream));
  const limited = {
    ...withoutStreams(seen, temporary),
    coming: new Map(coming),
    account: (jwt && accountWith(jwt, seen.account)) || seen.account,
  };
  const shared = shareQuota<SiteStream>(limited, streams, ({ backup }) => backup && quotaClaim(backup, run.choices));
  let { target } = shared;
  // A cluster may take long over what a killed run has left. The stream's step decides again.
  const unlessUnsettled = (error: unknown): Decision => {
    if (run.options.continues === undefined || !mayPass(error)) throw error;
    return { action: "merge" };
  };
  const state = { ifExists: run.choices.ifExists, isContinued: run.options.continues !== undefined };
  const notLoaded = await findNotLoaded(
    run,
    identity,
    streams.map(({ stream }) => stream),
  );
  const all = new Map<SiteStream, PlannedWithDemand>();
  for (const one of shared.ordered.toSorted((a, b) => Number(run.isDeleted(a)) - Number(run.isDeleted(b)))) {
    try {
      if (one.unreadable) throw one.unreadable;
      if (notLoaded?.streams.has(one.stream)) throw failedToLoad({ ...notLoaded.location, stream: one.stream });
      const isThere = run.live.get(identity)?.includes(one.stream);
      const unmergedAction = isThere ? "back" : "create";
      const offlineAction = run.choices.ifExists === "merge" || run.isMerging(one) ? "merge" : unmergedAction;
      const decision: Decision = session
        ? await decideStream(session, seen, run.backedUp(session, one), state).catch(unlessUnsettled)
        : { action: offlineAction };
      const { planned, demand } = await planStream(run, one, decision, target);
      all.set(one, { planned, demand });
      const existing = targetStreams(seen).byName.get(one.stream);
      if (demand)
        target = { ...target, account: withStreamUsage(target.account, demand.config, demand.bytes, existing) };
    } catch (error) {
      ignoreUnlessCancelled(error);
      all.set(one, refused(one, refusalOf(error)));
    }
  }
  return streams.map((one) => all.get(one) as PlannedWithDemand);
}

/** Only for the plan, which opens no session in an account without streams. The engine checks again before it writes. */
async function findNotLoaded(
  run: SiteRun,
  identity: string,
  names: readonly string[],
): Promise<LoadFailures | undefined> {
  const standalone = run.hostsOf(identity).find(({ isClustered }) => !isClustered);
  if (!standalone) return undefined;
  const { account } = splitIdentity(identity);
  const failures = await askLoadFailures(run.link, standalone.id, account, names).catch(ignoreUnlessCancelled);
  return failures && { ...failures, location: { server: standalone.name, account } };
}

async function planStream(
  run: SiteRun,
  one: SiteStream,
  decision: Decision,
  target: RestoreTarget,
): Promise<PlannedWithDemand> {
  const { action, refusal, warning, leftovers = [] } = decision;
  if (refusal) return refused(one, refusal);
  const source = run.sourceOf(one.states[0] as StreamState);
  const backup = await source.describe(run.options.signal);
  const bytes = backup.facts.bytes ?? backup.facts.decodedBytes;
  const fate = (name: string): string => (name === one.stream ? "completed or restored again" : "deleted first");
  const changes = leftovers.map(
    (name) => `"${name}" is left over from an interrupted restore and will be ${fate(name)}`,
  );
  const resolved = resolveInSite(run, one, backup, target);
  const planned = {
    ...unplanned(one),
    target: resolved.target,
    source: resolved.source,
    action,
    messages: backup.facts.messages,
    bytes,
    changes,
    warnings: warning ? [warning] : [],
  };
  if (action !== "create" && action !== "merge") return { planned };
  // A merge is planned exactly when its turn comes, because publishers change the live stream until then.
  const existing = leftovers.includes(one.stream) ? undefined : targetStreams(target).byName.get(one.stream);
  const ifExists =
    targetStreams(target).byName.has(one.stream) || target.missing.includes(one.stream) ? "merge" : "fail";
  const { plan } = prepareRestore(source, backup, target, { ...run.choices, ifExists });
  // The plan of the room knows more about replicas. A live stream that lacks nothing needs no room for an archive.
  const refusals = plan.refusals.filter(
    ({ code }) => code !== "replicas" && !(existing && code === "account-reservation"),
  );
  const starts = (one.states[0]?.config?.sources ?? []).filter(
    (source) => !one.backup?.config.sources?.includes(source),
  );
  const warnings = [...streamPlanWarnings(plan), ...resolved.warnings, ...(starts.length > 0 ? [startsText] : [])];
  const told = {
    changes: [...changes, ...plan.changes],
    warnings,
    refusals,
    ...(plan.tail && { tail: plan.tail }),
    ...(plan.redeliveries && { redeliveries: plan.redeliveries }),
  };
  const lacking = Math.max(
    0,
    bytes - (existing && existing.state.first_seq <= backup.facts.firstSequence ? existing.state.bytes : 0),
  );
  const actionIfAllowed = existing || run.isMerging(one) ? "merge" : "create";
  return {
    planned: {
      ...planned,
      ...withRemarkCodes(told, codedRemarks(plan)),
      action: refusals.length > 0 ? "refuse" : actionIfAllowed,
    },
    demand:
      refusals.length > 0
        ? undefined
        : {
            key: one.key,
            config: pinToHomeCluster(plan.config, resolved.pinnedCluster),
            bytes: lacking,
            exists: existing !== undefined,
            isLast: run.isDeleted(one),
          },
  };
}

function resolveInSite(
  { access, options: { repository }, choices }: SiteRun,
  { account: identity, stream, states }: SiteStream,
  backup: BackupDescription,
  observed: RestoreTarget,
): ResolvedTarget {
  const origin = { site: repository.site?.name, identity: (states[0] as StreamState).entry.account, stream };
  const live = targetStreams(observed).byName.get(stream);
  const destination = {
    site: repository.target.site?.name,
    identity,
    defaultCluster: connectedCluster(access.system.info, identity),
    clusters: observed.clusters ?? new Set<string>(),
  };
  const toResolve = { name: stream, live, config: backup.config, backupCluster: backup.cluster, origin };
  return resolveTarget(toResolve, destination, choices);
}

/** That a copy continues needs no warning here: the comparison waits for it. Pure. */
export function streamPlanWarnings({ config, warnings }: RestorePlan): string[] {
  const plain = checkCopying(config, "it is restored");
  return warnings.filter((text) => !plain.includes(text));
}

function unplanned({ key, account, stream, name, states, origins }: SiteStream): PlannedStream {
  const { entry, until } = states.at(-1) as StreamState;
  return {
    key,
    account,
    stream,
    name,
    action: "refuse",
    messages: entry.messages,
    bytes: 0,
    asOf: until?.toISOString() ?? entry.takenAt,
    origins: [...new Set(origins.map(({ origin }) => origin.key))],
    changes: [],
    warnings: [],
    refusals: [],
  };
}

const refused = (one: SiteStream, refusal: Refusal): PlannedWithDemand => ({
  planned: { ...unplanned(one), refusals: [refusal] },
});
