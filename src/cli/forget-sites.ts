import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { hintWith } from "../hints/hint.ts";
import { type SuggestedCommand, suggested } from "../hints/shell-command.ts";
import { findGoneStreams } from "../maintenance/release/release-stream.ts";
import { describeLogRest } from "../maintenance/retention/describe-log-rest.ts";
import { describeRules } from "../maintenance/retention/describe-rules.ts";
import { withoutContradictions } from "../maintenance/retention/lasting-log-rest.ts";
import {
  type ConfiguredPolicy,
  hasStreamRules,
  locksOutEarlierReleases,
  readRecordedPolicy,
  recordFileRules,
} from "../maintenance/retention/recorded-policy.ts";
import { resolveAccountNames, resolveStreamNames } from "../maintenance/retention/resolve-names.ts";
import { findLongerRules, resolvePolicy } from "../maintenance/retention/resolve-policy.ts";
import { summarizeStreams } from "../maintenance/retention/summarize-streams.ts";
import { describeUnmatchedPatterns, unmatchedPatternHint } from "../maintenance/retention/unmatched-patterns.ts";
import type { OfSite } from "../repository/repository.ts";
import { forgetBackups } from "../repository/retention/forget.ts";
import { type ForgetPolicy, isPerStream, type KeepRules, policyFault } from "../repository/retention/policy.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import { RefusedWrites } from "../repository/store/refused-writes.ts";
import { shortCommaList } from "../text/text.ts";
import { formatDuration } from "../time/duration.ts";
import { type FileRetention, isSiteOfFile } from "./options/file-retention.ts";
import { openRepositoryFromFlags, openSites } from "./options/open-sites.ts";
import type { RepositoryFlags } from "./options/repository-options.ts";
import { typedOptions } from "./options/typed-options.ts";
import { type ForgetReport, printForgetNotices } from "./output/forget-report.ts";
import { printMessage, printWarning } from "./output/print-text.ts";
import { shownNames } from "./output/shown-names.ts";
import { suggest, suggestSite } from "./output/suggest.ts";
import type { DryRunFlags } from "./run-command.ts";

export interface ForgetFlags extends RepositoryFlags, DryRunFlags {
  readonly stream?: readonly string[];
  readonly keepLast?: number;
  readonly keepHourly?: number;
  readonly keepDaily?: number;
  readonly keepWeekly?: number;
  readonly keepMonthly?: number;
  readonly keepYearly?: number;
  readonly keepWithin?: number;
  readonly keepMoments?: number;
  readonly fileRetention?: FileRetention | undefined;
}

const rulesOf = (flags: ForgetFlags): KeepRules => ({
  last: flags.keepLast,
  hourly: flags.keepHourly,
  daily: flags.keepDaily,
  weekly: flags.keepWeekly,
  monthly: flags.keepMonthly,
  yearly: flags.keepYearly,
  withinMs: flags.keepWithin,
  momentsMs: flags.keepMoments,
});

const hasKeepFlag = (flags: ForgetFlags): boolean => Object.values(rulesOf(flags)).some((rule) => rule !== undefined);

const usesConfiguredPolicy = (snapshots: readonly string[], flags: ForgetFlags): boolean =>
  snapshots.length === 0 && !hasKeepFlag(flags) && Boolean(flags.dryRun || flags.stream);

const noPolicy = (detail = ""): RelightError =>
  new RelightError("USAGE", `no ${Flag.keep} option specified${detail}`, {
    hint: hintWith`For example: ${exampleCommand()}`,
  });

/** The example must not widen the command to other streams, or turn a preview into a deletion. */
const exampleCommand = (): SuggestedCommand =>
  suggested`relight forget --keep-within 48h --keep-daily 14 --keep-monthly 12 ${{
    typed: typedWords((flag) => flag === Flag.stream || flag === Flag.dryRun),
  }}`;

/** Without stream rules it spells the policy out, because `--stream` would change the repository's format. */
function applyCommand(policy: ConfiguredPolicy): SuggestedCommand {
  if (hasStreamRules(policy)) return suggested`relight forget --stream ${"*"}`;
  const typeable = (ms: number | undefined): string | undefined => (ms === undefined ? ms : formatDuration(ms));
  const values = {
    [Flag.keepWithin]: typeable(policy.withinMs),
    [Flag.keepLast]: policy.last,
    [Flag.keepHourly]: policy.hourly,
    [Flag.keepDaily]: policy.daily,
    [Flag.keepWeekly]: policy.weekly,
    [Flag.keepMonthly]: policy.monthly,
    [Flag.keepYearly]: policy.yearly,
    [Flag.keepMoments]: typeable(policy.momentsMs),
  };
  const typed = Object.entries(values).flatMap(([flag, value]) => (value === undefined ? [] : [flag, String(value)]));
  return suggested`relight forget ${{ typed }}`;
}

const typedWords = (isWanted: (flag: string) => boolean): readonly string[] =>
  typedOptions().flatMap(({ option: { long = "" }, value }) =>
    isWanted(long) ? [long, ...(value === undefined ? [] : [value])] : [],
  );

/** `forgetBackups` refuses the same. This names the flags, and comes before the question for a password. */
export function checkForgetFlags(snapshots: readonly string[], flags: ForgetFlags): void {
  if (usesConfiguredPolicy(snapshots, flags)) return;
  const fault = policyFault({ ...rulesOf(flags), only: snapshots.length > 0 ? snapshots : undefined });
  if (fault === "both") throw new RelightError("USAGE", `specify either snapshots or ${Flag.keep} options, not both`);
  if (fault !== "no rule") return;
  if (hasKeepFlag(flags)) throw noPolicy();
  const preview = suggested`relight forget --dry-run`;
  const configured = flags.fileRetention?.read();
  if (configured === null) throw noPolicy();
  const hint = configured
    ? hintWith`Preview the configured policy: ${preview}\n         Apply it: ${applyCommand(configured)}`
    : hintWith`Specify a policy, for example: ${exampleCommand()}\n         If the repository has a recorded policy, pass only ${Flag.dryRun} to preview it.`;
  throw new RelightError("USAGE", `no ${Flag.keep} option specified`, { hint });
}

interface SitePlan {
  readonly site: OfSite;
  readonly policy: ForgetPolicy;
  /** The configured policy that `--stream` with keep flags overrides. */
  readonly overridden?: ConfiguredPolicy | undefined;
  /** Set if the command uses a configuration file with stream rules. */
  readonly filePolicy?: ConfiguredPolicy | undefined;
  /** The configured policy, if `--dry-run` alone previews it. */
  readonly previewed?: ConfiguredPolicy | undefined;
}

interface ForgottenSites {
  readonly sites: readonly OfSite[];
  readonly reports: readonly ForgetReport[];
  /** The store's first error, which the caller must throw. A prune may still make room before that. */
  readonly failure: RelightError | undefined;
}

/** Resolves the policy of every site first, so that an error there leaves all sites unchanged. */
export async function forgetInSites(snapshots: readonly string[], flags: ForgetFlags): Promise<ForgottenSites> {
  const opened = await openSites(flags);
  // A time, "latest" or a stream's name could mean something in each site.
  const needsOneSite = (snapshots.length > 0 || flags.stream !== undefined) && opened.sites.length > 1;
  const sites = needsOneSite ? [await openRepositoryFromFlags(flags)] : opened.sites;
  const plans: SitePlan[] = [];
  for (const site of sites) {
    const usesFile = !opened.areMany || (await isSiteOfFile(site.site, flags.siteSigns));
    const plan = await planSite(site, snapshots, {
      ...flags,
      fileRetention: usesFile ? flags.fileRetention : undefined,
    });
    if (plan) plans.push(plan);
    else if (sites.length > 1) printMessage(`Skipped site ${site.site.name}: no retention policy is configured.\n`);
  }
  if (plans.length === 0) throw noPolicy(", and no retention policy is configured");
  const writes = new RefusedWrites();
  const reports: ForgetReport[] = [];
  const options = { namesSite: needsOneSite || opened.showsNames, writes };
  for (const plan of plans) {
    if (opened.areMany) suggestSite(plan.site.site.name);
    await writes.attempt(async () => reports.push(await forgetInSite(plan, flags, options)));
  }
  return { sites, reports, failure: writes.first };
}

/** Undefined if the command needs a configured policy, and the site has none. */
async function planSite(site: OfSite, snapshots: readonly string[], flags: ForgetFlags): Promise<SitePlan | undefined> {
  const { stream: streams, fileRetention } = flags;
  if (snapshots.length > 0) {
    const only = await Array.fromAsync(
      snapshots,
      async (name) => (await findSnapshot(site, name, { exactTime: true })).id,
    );
    return { site, policy: await resolvePolicy(site, { only, streams }) };
  }
  const filePolicy = (fileRetention?.hasStreamRules && fileRetention.read()) || undefined;
  if (filePolicy) await warnOfUnmatchedPatterns(site, filePolicy);
  if (usesConfiguredPolicy(snapshots, flags)) {
    const resolvedStreams = streams && (await resolveStreamNames(site, streams));
    const configured = await readConfiguredPolicy(site, flags);
    if (!configured) return undefined;
    printConfiguredPolicy(configured, fileRetention);
    if (!fileRetention) await warnOfUnmatchedPatterns(site, configured);
    const policy = { ...(await resolveAccountNames(site, configured)), streams: resolvedStreams };
    return { site, policy, filePolicy, previewed: streams ? undefined : configured };
  }
  if (streams === undefined) return { site, policy: await resolvePolicy(site, rulesOf(flags), filePolicy), filePolicy };
  const policy = await resolvePolicy(site, { ...rulesOf(flags), streams });
  const configured = await readConfiguredPolicy(site, flags);
  return { site, policy, filePolicy, overridden: configured ? await resolveAccountNames(site, configured) : undefined };
}

const readConfiguredPolicy = async (
  site: OfSite,
  { fileRetention }: ForgetFlags,
): Promise<ConfiguredPolicy | null | undefined> =>
  fileRetention ? fileRetention.read() : await readRecordedPolicy(site);

async function warnOfUnmatchedPatterns(site: OfSite, policy: ConfiguredPolicy): Promise<void> {
  const warnings = await describeUnmatchedPatterns(site, policy);
  for (const text of warnings) printWarning(`retention: ${text}\n`);
  if (warnings.length > 0) printMessage(`   hint: ${unmatchedPatternHint}\n`);
}

function printConfiguredPolicy(policy: ConfiguredPolicy, file: FileRetention | undefined): void {
  const maxLines = 10;
  const { perStream = [] } = policy;
  const omitted = perStream.slice(maxLines).map(({ match }) => match);
  const lines = [
    file ? `Retention policy from ${file.path}:` : "Retention policy recorded in the repository:",
    ...perStream.slice(0, maxLines).map((rules) => `  ${rules.match}: ${describeRules(rules)}`),
    ...(omitted.length > 0 ? [`  ${shortCommaList(omitted)}: per-stream rules`] : []),
    `  ${perStream.length > 0 ? "other" : "all"} streams: ${describeRules(policy)}`,
  ];
  printMessage(`${lines.join("\n")}\n`);
}

async function forgetInSite(
  { site, policy, overridden, filePolicy, previewed }: SitePlan,
  { dryRun = false }: ForgetFlags,
  { namesSite, writes }: { readonly namesSite: boolean; readonly writes: RefusedWrites },
): Promise<ForgetReport> {
  const recordChangesFormat = await locksOutEarlierReleases(site, filePolicy);
  // First, so that other hosts respect the rules even if this run is killed.
  if (filePolicy && !dryRun) await writes.attempt(() => recordFileRules(site, filePolicy));
  const result = await forgetBackups(site, policy, { dryRun });
  const name = namesSite ? site.site.name : undefined;
  const report: ForgetReport = {
    site: name,
    snapshots: result.snapshots
      .filter(({ snapshot }) => policy.only?.includes(snapshot.id) ?? true)
      .map(({ snapshot, reasons }) => ({ id: snapshot.id, site: name, kept: reasons.length > 0, reasons })),
    streams: isPerStream(policy) ? summarizeStreams(result, policy) : undefined,
    goneStreams: isPerStream(policy) ? await findGoneStreams(site, result.streams) : undefined,
    applyHint: previewed && suggest(hintWith`To apply this policy: ${applyCommand(previewed)}`),
    changesFormat: recordChangesFormat || result.changesFormat,
    protectedRules: policy.atLeast ? findLongerRules(policy, { perStream: policy.atLeast }, result.streams) : [],
    overriddenRules: overridden ? findLongerRules(policy, overridden, result.streams) : [],
  };
  const typed = typedWords((flag) => flag.startsWith(Flag.keep) || flag === Flag.dryRun);
  printForgetNotices(report, {
    dryRun,
    overrideCommand: (stream) => suggested`relight forget --stream ${shownNames().inText(stream)} ${{ typed }}`,
  });
  for (const text of describeLogRest(withoutContradictions(result.log))) printWarning(`${text}.\n`);
  return report;
}
