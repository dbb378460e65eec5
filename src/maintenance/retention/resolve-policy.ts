// Decides which rules a `forget` applies. The preview and the run, the command and the library all ask here.
// See "Which policy applies" in docs/design/retention.md.
import { defaultMomentsMs } from "../../repository/log/expire-log.ts";
import { type ForgetPolicy, type KeepRules, type MinimumRules, ruleNames } from "../../repository/retention/policy.ts";
import { dayMs } from "../../time/duration.ts";
import { type ConfiguredPolicy, hasStreamRules, type PolicyRecord, standaloneStreamRules } from "./recorded-policy.ts";

/** What a caller asks `forget` to keep. */
export type RequestedPolicy = Omit<ForgetPolicy, "atLeast">;

/** What a configuration file says about the retention of one repository. */
export interface FilePolicy {
  readonly path: string;
  /** null: it keeps everything. */
  readonly policy: ConfiguredPolicy | null;
  /** False for rules with `every: never`. An agent with such a file records that retention is off. */
  readonly isScheduled: boolean;
}

export interface PolicySource {
  /** `recorded_file`: a file that an earlier `forget` used. `copy`: what `relight copy` took from its source. */
  readonly origin: "request" | "file" | "agent" | "recorded_file" | "copy";
  /** null: it keeps everything. */
  readonly policy: ConfiguredPolicy | null;
  /** Whether its global rules apply too, and not only its rules for single streams. */
  readonly isWhole: boolean;
}

export interface PolicyInputs {
  /** Without rules and without `only`, it asks for the configured policy. */
  readonly requested: RequestedPolicy;
  readonly file?: FilePolicy | undefined;
  readonly record: PolicyRecord;
}

export interface ResolvedPolicy {
  readonly policy: ForgetPolicy;
  /** A backup is kept if any of them keeps it. */
  readonly sources: readonly PolicySource[];
  /** The configured policies that a request with both streams and rules overrides. */
  readonly overridden: readonly ConfiguredPolicy[];
  /** The file and the agent's record differ in rules that apply. */
  readonly hasConflict: boolean;
}

const foreverMs = 1_000 * 365 * dayMs;
const keepEverything: KeepRules = { withinMs: foreverMs, momentsMs: foreverMs };

export const asksForConfiguredPolicy = (requested: RequestedPolicy): boolean =>
  !requested.only && ruleNames.every((name) => requested[name] === undefined);

/** Undefined if the request asks for the configured policy, and there is none. Pure. */
export function resolvePolicy({ requested, file, record }: PolicyInputs): ResolvedPolicy | undefined {
  if (requested.only) return { policy: requested, sources: [], overridden: [], hasConflict: false };
  const configured = configuredSources(file, record);
  if (asksForConfiguredPolicy(requested)) return resolveConfigured(configured, requested.streams);

  const request: PolicySource = { origin: "request", policy: requested, isWhole: true };
  if (requested.streams) {
    const overridden = withoutRepeats(configured).flatMap(
      ({ policy, isWhole }) => (isWhole ? policy : streamRulesOf(policy)) ?? [],
    );
    return { policy: requested, sources: [request], overridden, hasConflict: false };
  }
  const distinct = withoutRepeats(configured.map((source) => ({ ...source, isWhole: false })));
  const minimums = distinct.filter(({ policy }) => hasStreamRules(policy));
  const policy = minimums.length > 0 ? { ...requested, atLeast: minimums.flatMap(minimumRulesOf) } : requested;
  return { policy, sources: [request, ...minimums], overridden: [], hasConflict: hasConflict(distinct) };
}

/** The first source is the main one. A file replaces what files have recorded, but never what an agent has. */
function configuredSources(file: FilePolicy | undefined, record: PolicyRecord): readonly PolicySource[] {
  const { policy, fromFile, copiedFrom, isCopiedFromFile } = record;
  const origin = copiedFrom === undefined ? "agent" : "copy";
  if (!file) {
    const main: PolicySource[] = policy === undefined ? [] : [{ origin, policy, isWhole: true }];
    return fromFile ? [...main, { origin: "recorded_file", policy: fromFile, isWhole: !policy }] : main;
  }
  const own: PolicySource = { origin: "file", policy: file.policy, isWhole: true };
  const agreesOnNoSchedule = policy === null && !file.isScheduled;
  if (policy === undefined || isCopiedFromFile || agreesOnNoSchedule) return [own];
  // A copy may have global rules of its own, so those of its source do not bind it.
  return [own, { origin, policy, isWhole: origin === "agent" }];
}

function resolveConfigured(
  configured: readonly PolicySource[],
  streams: RequestedPolicy["streams"],
): ResolvedPolicy | undefined {
  const sources = withoutRepeats(configured);
  const [main, ...others] = sources;
  if (!main?.policy) return undefined;
  const resolved = { sources, overridden: [], hasConflict: hasConflict(sources) };
  if (!sources.some(({ policy }) => hasStreamRules(policy))) {
    // Merged, because a rule per stream would change the repository's format.
    const wholeRules = others.filter(({ isWhole }) => isWhole).map(({ policy }) => policy ?? keepEverything);
    return { ...resolved, policy: { ...wholeRules.reduce(longerRules, main.policy), streams } };
  }
  // `--stream '*'` is the command that applies what a plain preview shows.
  const named = streams?.includes("*") ? undefined : streams;
  return { ...resolved, policy: { ...main.policy, streams: named, atLeast: others.flatMap(minimumRulesOf) } };
}

const hasConflict = (distinct: readonly PolicySource[]): boolean =>
  distinct[0]?.origin === "file" && distinct.length > 1;

/** Drops the sources whose applicable rules the first one has too. */
function withoutRepeats(sources: readonly PolicySource[]): readonly PolicySource[] {
  const [main] = sources;
  const repeatsMain = ({ policy, isWhole }: PolicySource): boolean =>
    fingerprint(policy, isWhole) === fingerprint(main?.policy ?? null, isWhole);
  return sources.filter((source) => source === main || !repeatsMain(source));
}

/** Independent of the order of keys, and of whether `momentsMs` is stated or inherited. */
function fingerprint(policy: ConfiguredPolicy | null, isWhole: boolean): string {
  const rules = minimumRulesOf({ origin: "file", policy, isWhole });
  return JSON.stringify(rules.map((streamRules) => [streamRules.match, ruleNames.map((name) => streamRules[name])]));
}

/** The global rules come first, so that the source's rules for single streams replace them. */
function minimumRulesOf({ origin, policy, isWhole }: PolicySource): readonly MinimumRules[] {
  const { perStream: _perStream, ...globalRules }: ConfiguredPolicy = policy ?? keepEverything;
  const ofAll = { ...globalRules, match: "*", momentsMs: globalRules.momentsMs ?? defaultMomentsMs };
  const rules = [...(isWhole ? [ofAll] : []), ...standaloneStreamRules(policy ?? {})];
  return rules.map((streamRules) => ({ ...streamRules, source: origin }));
}

const streamRulesOf = (policy: ConfiguredPolicy | null): ConfiguredPolicy => ({
  perStream: standaloneStreamRules(policy ?? {}),
});

/** Keeps exactly what either keeps, because a larger value of a rule selects a superset. */
function longerRules(first: KeepRules, second: KeepRules): KeepRules {
  const values = ruleNames.flatMap((name) => {
    if (first[name] === undefined && second[name] === undefined) return [];
    const fallback = name === "momentsMs" ? defaultMomentsMs : 0;
    return [[name, Math.max(first[name] ?? fallback, second[name] ?? fallback)]];
  });
  return Object.fromEntries(values);
}
