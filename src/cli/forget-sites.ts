import { ignoring, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { hintWith } from "../hints/hint.ts";
import { type SuggestedCommand, suggested } from "../hints/shell-command.ts";
import { findGoneStreams } from "../maintenance/release/release-stream.ts";
import { describeLogRest } from "../maintenance/retention/describe-log-rest.ts";
import { withoutContradictions } from "../maintenance/retention/lasting-log-rest.ts";
import { findLongerRules } from "../maintenance/retention/longer-rules.ts";
import { readPolicy } from "../maintenance/retention/read-policy.ts";
import { recordFileRules, replaceRecordedPolicy } from "../maintenance/retention/recorded-policy.ts";
import type { FilePolicy, ResolvedPolicy } from "../maintenance/retention/resolve-policy.ts";
import { summarizeStreams } from "../maintenance/retention/summarize-streams.ts";
import { describeUnmatchedPatterns, unmatchedPatternHint } from "../maintenance/retention/unmatched-patterns.ts";
import type { OfSite } from "../repository/repository.ts";
import { forgetBackups } from "../repository/retention/forget.ts";
import { type ForgetPolicy, isPerStream, type KeepRules, policyFault } from "../repository/retention/policy.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import { RefusedWrites } from "../repository/store/refused-writes.ts";
import { retentionRulesJson } from "../results/retention-json.ts";
import { shortNameList } from "../text/text.ts";
import { formatDuration, parseWrittenDuration } from "../time/duration.ts";
import { tryParseMoment } from "../time/moment.ts";
import { checkAmbiguousDurations } from "./ambiguous-durations.ts";
import { isSiteOfFile } from "./options/file-retention.ts";
import { openRepositoryFromFlags, openSites } from "./options/open-sites.ts";
import type { RepositoryFlags } from "./options/repository-options.ts";
import { typedOptions } from "./options/typed-options.ts";
import { type ForgetReport, printForgetNotices } from "./output/forget-report.ts";
import { printPolicy } from "./output/policy-report.ts";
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
  readonly keepPointInTime?: number;
  readonly replacePolicy?: boolean;
  readonly fileRetention?: FilePolicy | undefined;
}

const rulesOf = (flags: ForgetFlags): KeepRules => ({
  last: flags.keepLast,
  hourly: flags.keepHourly,
  daily: flags.keepDaily,
  weekly: flags.keepWeekly,
  monthly: flags.keepMonthly,
  yearly: flags.keepYearly,
  withinMs: flags.keepWithin,
  momentsMs: flags.keepPointInTime,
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
function applyCommand(policy: ForgetPolicy): SuggestedCommand {
  const replacing = typedWords((flag) => flag === Flag.replacePolicy);
  if (isPerStream(policy)) return suggested`relight forget --stream ${"*"} ${{ typed: replacing }}`;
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
  return suggested`relight forget ${{ typed: [...typed, ...replacing] }}`;
}

const typedWords = (isWanted: (flag: string) => boolean): readonly string[] =>
  typedOptions().flatMap(({ option: { long = "" }, value }) =>
    isWanted(long) ? [long, ...(value === undefined ? [] : [value])] : [],
  );

/** `forgetBackups` refuses the same. This names the flags, and comes before the question for a password. */
export function checkForgetFlags(snapshots: readonly string[], flags: ForgetFlags): void {
  if (flags.replacePolicy && snapshots.length > 0)
    throw new RelightError("USAGE", `specify either snapshots or ${Flag.replacePolicy}, not both`);
  if (usesConfiguredPolicy(snapshots, flags)) return;
  const fault = policyFault({ ...rulesOf(flags), only: snapshots.length > 0 ? snapshots : undefined });
  if (fault === "both") throw new RelightError("USAGE", `specify either snapshots or ${Flag.keep} options, not both`);
  if (fault !== "no rule") return;
  if (hasKeepFlag(flags)) throw noPolicy();
  const configured = flags.fileRetention?.policy;
  if (configured === null) throw noPolicy();
  // Only the preview knows the recorded policy, so only it can spell out a command that respects it.
  const preview = suggested`relight forget --dry-run ${{ typed: typedWords((flag) => flag === Flag.replacePolicy) }}`;
  const apply =
    configured && isPerStream(configured)
      ? hintWith`Apply it: ${applyCommand(configured)}`
      : "The preview prints the command that applies it.";
  const hint = configured
    ? hintWith`Preview the configured policy: ${preview}\n         ${apply}`
    : hintWith`Specify a policy, for example: ${exampleCommand()}\n         If the repository has a recorded policy, pass only ${Flag.dryRun} to preview it.`;
  throw new RelightError("USAGE", `no ${Flag.keep} option specified`, { hint });
}

interface SitePlan extends ResolvedPolicy {
  readonly site: OfSite;
  /** Set if the command uses a configuration file that describes this site. */
  readonly file?: FilePolicy | undefined;
}

interface ForgottenSites {
  readonly sites: readonly OfSite[];
  readonly reports: readonly ForgetReport[];
  /** The store's first error, which the caller must throw. A prune may still make room before that. */
  readonly failure: RelightError | undefined;
}

/**
 * Resolves the policy of every site first, so that an error there leaves all sites unchanged. `onPlanned` gets the
 * warnings about the typed durations, and can still stop the command by throwing.
 */
export async function forgetInSites(
  snapshots: readonly string[],
  flags: ForgetFlags,
  onPlanned?: (warnings: readonly string[]) => Promise<void>,
): Promise<ForgottenSites> {
  const opened = await openSites(flags);
  // A time, "latest" or a stream's name could mean something in each site.
  const needsOneSite = (snapshots.length > 0 || flags.stream !== undefined) && opened.sites.length > 1;
  const sites = needsOneSite ? [await openRepositoryFromFlags(flags)] : opened.sites;
  const plans: SitePlan[] = [];
  for (const site of sites) {
    const usesFile = !opened.areMany || (await isSiteOfFile(site.site, flags.siteSigns));
    const plan = await planSite(site, snapshots, flags, usesFile ? flags.fileRetention : undefined);
    if (plan) plans.push(plan);
    else if (sites.length > 1) printMessage(`Skipped site ${site.site.name}: no retention policy is configured.\n`);
  }
  if (plans.length === 0) throw noPolicy(", and no retention policy is configured");
  const warnings = await checkAmbiguousDurations(plans);
  await onPlanned?.(warnings);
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
async function planSite(
  site: OfSite,
  snapshots: readonly string[],
  flags: ForgetFlags,
  file: FilePolicy | undefined,
): Promise<SitePlan | undefined> {
  const { stream: streams, replacePolicy: replacesRecord } = flags;
  if (replacesRecord && !file) {
    throw new RelightError(
      "USAGE",
      `${Flag.replacePolicy} requires a configuration file for this repository and site`,
      {
        hint: `Specify the file with ${Flag.agentConfig}.`,
      },
    );
  }
  if (snapshots.length > 0) {
    const only = await Array.fromAsync(snapshots, (name) => findIdToForget(site, name));
    const resolved = await readPolicy(site, { only, streams });
    return resolved && { ...resolved, site };
  }
  const resolved = await readPolicy(site, { ...rulesOf(flags), streams }, { file, replacesRecord });
  return resolved && { ...resolved, site, file };
}

/** Throws USAGE for a time or a duration: it could mean one snapshot, all older ones, or all newer ones. */
async function findIdToForget(site: OfSite, name: string): Promise<string> {
  const isDuration = parseWrittenDuration(name) !== undefined;
  const time = tryParseMoment(name)?.time;
  if (!isDuration && !time) return (await findSnapshot(site, name)).id;
  const message = `"${name}" is a ${isDuration ? "duration" : "time"}, not a snapshot ID; nothing was deleted`;
  const streams = { typed: typedWords((flag) => flag === Flag.stream) };
  const last = time && (await findSnapshot(site, time.toISOString()).catch(ignoring("SNAPSHOT_NOT_FOUND")));
  let hint = hintWith`To list the snapshot IDs, run: ${suggested`relight snapshots`}`;
  if (isDuration && /^[1-9]/.test(name))
    hint = hintWith`To preview deleting the backups older than ${name}, run: ${suggested`relight forget --keep-within ${name} --dry-run ${streams}`}`;
  else if (last)
    hint = hintWith`To preview deleting the last snapshot up to that time, run: ${suggested`relight forget ${last.id} --dry-run ${streams}`}`;
  throw new RelightError("USAGE", message, { hint });
}

async function warnOfUnmatchedPatterns({ site, file, sources }: SitePlan): Promise<void> {
  const warnings = await describeUnmatchedPatterns(site, (file ?? sources[0])?.policy ?? {});
  for (const text of warnings) printWarning(`retention: ${text}\n`);
  if (warnings.length > 0) printMessage(`   hint: ${unmatchedPatternHint}\n`);
}

/** Comes before any deletion, so that other hosts respect the file's rules even if this run is killed. */
async function recordFile(site: OfSite, { policy }: FilePolicy, { dryRun = false, replacePolicy }: ForgetFlags) {
  if (replacePolicy) {
    if (!dryRun) await replaceRecordedPolicy(site, policy);
    printMessage(`${dryRun ? "Would replace" : "Replaced"} the policy recorded in the repository.\n`);
    return;
  }
  const dropped = await recordFileRules(site, policy, { dryRun });
  if (dropped.length > 0)
    printWarning(`the retention rules for ${shortNameList(dropped)} were removed from the configuration\n`);
}

async function forgetInSite(
  plan: SitePlan,
  flags: ForgetFlags,
  { namesSite, writes }: { readonly namesSite: boolean; readonly writes: RefusedWrites },
): Promise<ForgetReport> {
  const { site, policy, sources, overridden, file, hasConflict } = plan;
  const { dryRun = false } = flags;
  printPolicy(plan, file?.path);
  await warnOfUnmatchedPatterns(plan);
  if (file) await writes.attempt(() => recordFile(site, file, flags));
  const result = await forgetBackups(site, policy, { dryRun });
  const name = namesSite ? site.site.name : undefined;
  const isPreview = !policy.only && !hasKeepFlag(flags) && !flags.stream;
  const removesNothing = sources.some((source) => source.policy === null);
  const minimums = Map.groupBy((hasKeepFlag(flags) && policy.atLeast) || [], ({ source }) => source);
  const report: ForgetReport = {
    site: name,
    snapshots: result.snapshots
      .filter(({ snapshot }) => policy.only?.includes(snapshot.id) ?? true)
      .map(({ snapshot, reasons }) => ({ id: snapshot.id, site: name, kept: reasons.length > 0, reasons })),
    streams: isPerStream(policy) ? summarizeStreams(result, policy) : undefined,
    goneStreams: isPerStream(policy) ? await findGoneStreams(site, result.streams) : undefined,
    applyHint:
      isPreview && !removesNothing ? suggest(hintWith`To apply this policy: ${applyCommand(policy)}`) : undefined,
    policy: sources.flatMap((source) => retentionRulesJson(source, { site: name, path: file?.path })),
    hasConflict,
    protectedRules: [...minimums.values()].flatMap((perStream) =>
      findLongerRules(policy, { perStream }, result.streams),
    ),
    overriddenRules: overridden.flatMap((configured) => findLongerRules(policy, configured, result.streams)),
  };
  const typed = typedWords((flag) => flag.startsWith(Flag.keep) || flag === Flag.dryRun);
  printForgetNotices(
    report,
    (stream) => suggested`relight forget --stream ${shownNames().inText(stream)} ${{ typed }}`,
  );
  for (const text of describeLogRest(withoutContradictions(result.log))) printWarning(`${text}.\n`);
  return report;
}
