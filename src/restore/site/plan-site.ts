import { readHosts } from "../../jetstream/accounts/read-hosts.ts";
import { type SiteSurvey, splitIdentity, streamsOfSite } from "../../jetstream/accounts/site.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { clockOf } from "../../system/context.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import { continueAfterCopies, startAfterCopied } from "./continue-after-copies.ts";
import { type Finding, findSiteOmissions } from "./left-out.ts";
import { loweredLimits } from "./lowered-limits.ts";
import { AccountMap } from "./map-accounts.ts";
import { withOtherOrigins } from "./other-origins.ts";
import { planAccounts } from "./plan-accounts.ts";
import { planCapacity } from "./plan-capacity.ts";
import { planSiteSteps } from "./plan-steps.ts";
import { type PlannedWithDemand, planStreams, refusalOf } from "./plan-streams.ts";
import { Resolvers } from "./resolvers.ts";
import { type DomainRoom, isLackOfRoom, type PlannedAccount, type PlannedStream, type SitePlan } from "./site-plan.ts";
import type { SiteRun } from "./site-run.ts";
import { readSiteStreams, type SiteStream } from "./site-streams.ts";

export interface PlannedSite {
  readonly plan: SitePlan;
  /** All streams of the backup by their keys, also those that this run does not restore. */
  readonly streams: ReadonlyMap<string, SiteStream>;
  readonly map: AccountMap;
  readonly survey: SiteSurvey;
  /** What the old site had, and the plan does not bring back. */
  readonly leftOut: readonly Finding[];
}

/** Looks at the servers and the backups, and changes nothing. Throws USAGE, and the errors of the system account. */
export async function planSite(run: SiteRun): Promise<PlannedSite> {
  const { backup, signal } = run.options;
  const { accountMap = [], ifExists } = run.choices;
  const [survey] = await Promise.all([run.access.survey(signal), run.readRecords()]);
  const map = new AccountMap(accountMap, backup.accounts, survey);
  run.servers = survey.servers.length;
  run.systemAccount = survey.systemAccount;
  run.hosts = await readHosts(run.link, run.servers);
  const reading = {
    placeOf: (id: string) => map.placeOf(id),
    sourceOf: (state: StreamState) => run.sourceOf(state),
    signal,
  };
  const streams = await readSiteStreams(backup, reading);
  const own = [...streams.values()].filter((one) => run.isOwn(one));
  await continueAfterCopies(own, reading);
  await startAfterCopied(
    own.filter((one) => forgetsPositions(run, one)),
    reading,
  );
  const accounts = await accountsOf(
    run,
    survey,
    map,
    new Set(own.map(({ account }) => splitIdentity(account).account)),
  );
  const byTarget = new Map(accounts.map((account) => [account.target, account]));
  run.live = streamsOfSite(survey);
  const garbage = new GarbageNudge({ everyBytes: 50 });
  const planAccount = async ([identity, streams]: [string, SiteStream[]]): Promise<PlannedWithDemand[]> => {
    const account = byTarget.get(splitIdentity(identity).account) as PlannedAccount;
    const isKnown =
      account.action === "push" || (survey.listsAll && run.jwts.has(account.target) && survey.gaps.length === 0);
    // Only the account sees the streams of a leaf node that does not share the system account.
    const isUnseen = run.hostsOf(identity).length === 0 && !run.lacking.has(account.target);
    const isLookedAt =
      (run.live.has(identity) || !isKnown || isUnseen) && !isDomainMissing(run, splitIdentity(identity).domain);
    garbage.used(streams.length);
    const planned = await planStreams(run, { account, streams, isLookedAt });
    return survey.listsAll ? planned : planned.map(withResolverHint);
  };
  const all = (
    await Array.fromAsync(readAhead([...Map.groupBy(own, ({ account }) => account)], 4, planAccount))
  ).flat();
  const { room, planned: placed } = withRoom(run, withOtherOrigins(all, streams));
  const hasNoPlace = (one: PlannedStream): boolean => run.isDeleted(one) && one.refusals.some(isLackOfPlace);
  const planned = placed.filter((one) => !hasNoPlace(one));
  const crowdedOut = placed.filter(hasNoPlace);
  // The others do not wait for a leaf node that may be gone.
  const isUnseen = ({ account }: PlannedStream): number => Number(run.hostsOf(account).length === 0);
  const work = planned
    .filter(({ action }) => action !== "refuse" && action !== "skip")
    .sort((a, b) => isUnseen(a) - isUnseen(b));
  const steps = planSiteSteps(
    work.map(({ key, account, origins }) => {
      const one = streams.get(key) as SiteStream;
      const waits = one.origins.some(({ origin }) => origin.isMeant && !run.isOwn(origin));
      return { key, account, origins, waits, priority: run.priorityOf(one) };
    }),
    ifExists === "merge",
  );
  const fits = !planned.some(({ refusals }) => refusals.some(isLackOfRoom));
  const warnings = loweredLimits(backup.record?.servers ?? [], survey.servers);
  const plan = { room, accounts, streams: planned, steps, fits, warnings };
  return { plan, streams, map, survey, leftOut: findSiteOmissions(run, { plan, streams, map, crowdedOut }) };
}

/** Other streams have taken its subjects or its room, or its servers are gone. */
const isLackOfPlace = ({ code }: Refusal): boolean => /^(site-|account-|subjects$)/.test(code);

const unseenAccount =
  "the servers have no full resolver, so the account JWT is not pushed. Check that the account exists on the servers";

/** Also notes the JWT that each account will have. `withStreams`: the accounts that need a user. */
async function accountsOf(
  run: SiteRun,
  site: SiteSurvey,
  map: AccountMap,
  withStreams: ReadonlySet<string>,
): Promise<PlannedAccount[]> {
  const { backup } = run.options;
  const targets = backup.accounts.map(({ id }) => map.targetOf(id));
  run.hasResolvers = site.operators.length > 0 && site.listsAll;
  const resolvers = run.hasResolvers ? await Resolvers.ask(run.link, run) : undefined;
  for (const id of targets) if (resolvers?.lacking(id).length) run.lacking.add(id);
  const jwts = new Map([
    ...site.accounts.flatMap(({ id, jwt }) => (jwt === null ? [] : [[id, jwt] as const])),
    // The survey has the JWTs of one server, which may be behind.
    ...((await resolvers?.newest(targets)) ?? []),
  ]);
  const stored = new Map(backup.accounts.map(({ id, jwt }) => [id, jwt]));
  run.access.expect(stored);
  const accounts = planAccounts({ backup, site, jwts, map, now: clockOf(run.options).now() });
  return await Array.fromAsync(accounts, async (decided) => {
    const { id, target, action } = decided;
    const isSpread = action === "keep" && jwts.has(target) && run.lacking.has(target);
    const account: PlannedAccount = isSpread ? { ...decided, action: "push" } : decided;
    const jwt = action === "push" ? stored.get(id) : (jwts.get(target) ?? (target === id ? stored.get(id) : undefined));
    if (jwt && action !== "refuse") run.jwts.set(target, jwt);
    const isUnseen = !site.listsAll && !jwts.has(target) && action === "keep" && !withStreams.has(target);
    if (isUnseen) return { ...account, warnings: [...account.warnings, unseenAccount] };
    if (account.refusal || !withStreams.has(target)) return account;
    const lack = await run.access.lacksWayInto(target, jwt ?? undefined);
    return lack ? { ...account, refusal: refusalOf(lack) } : account;
  });
}

function forgetsPositions(run: SiteRun, { backup, account }: SiteStream): boolean {
  const versions = run.hostsOf(account).flatMap(({ version }) => parseServerVersion(version) ?? []);
  return (
    (run.choices.storage ?? backup?.config.storage) === "memory" &&
    versions.some((one) => versionRules(one).remembersOrigins)
  );
}

/** A leaf node without a connection for the system account is never seen, neither by the backup nor now. */
function isDomainMissing({ hosts, options }: SiteRun, domain: string | null): boolean {
  const wasSeen = domain === null || (options.backup.record?.servers.some((one) => one.domain === domain) ?? false);
  return wasSeen && !hosts.some((host) => host.domain === domain);
}

function withRoom(run: SiteRun, all: readonly PlannedWithDemand[]): { room: DomainRoom[]; planned: PlannedStream[] } {
  const room: DomainRoom[] = [];
  const refusals = new Map<string, Refusal>();
  for (const [domain, own] of Map.groupBy(all, ({ planned }) => splitIdentity(planned.account).domain)) {
    const hosts = run.hosts.filter((host) => host.domain === domain);
    if (hosts.length === 0 && !isDomainMissing(run, domain)) continue;
    const placed = planCapacity(
      domain,
      hosts,
      own.flatMap(({ demand }) => demand ?? []),
    );
    room.push(placed.room);
    run.unreserved.set(domain, placed.unreservedBytes);
    for (const [key, refusal] of placed.refusals) refusals.set(key, refusal);
  }
  const planned = all.map(({ planned }): PlannedStream => {
    const refusal = refusals.get(planned.key);
    return refusal ? { ...planned, action: "refuse", refusals: [refusal] } : planned;
  });
  return { room: room.sort((a, b) => (a.domain ?? "").localeCompare(b.domain ?? "")), planned };
}

const noResolver: Refusal = {
  code: "no-resolver",
  text: "the servers rejected the account's user, and the account JWT cannot be pushed without a full resolver",
  hint: "Configure a resolver of type full, or add the account JWT to resolver_preload. Then rerun this command.",
};

function withResolverHint({ planned, demand }: PlannedWithDemand): PlannedWithDemand {
  const refusals = planned.refusals.map((one) => (one.code === "auth-failed" ? noResolver : one));
  return { planned: { ...planned, refusals }, demand };
}
