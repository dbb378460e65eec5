import { isDeepStrictEqual } from "node:util";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { listReports, readIntactReport, readReport, writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { type KeepRules, StreamPolicies, type StreamRules } from "../../repository/retention/policy.ts";

/** The retention of a configuration file, for one repository. Patterns name accounts as the file does. */
export interface ConfiguredPolicy extends KeepRules {
  readonly perStream?: readonly StreamRules[] | undefined;
}

/** A stored report. It lets a host without the configuration file respect the policy. */
export interface PolicyRecord {
  /** null: retention is turned off. Missing: only `forget` has recorded a policy. */
  readonly policy?: ConfiguredPolicy | null | undefined;
  /** The policy of the last configuration file that `forget` has used. It never overrides `policy`. */
  readonly fromFile?: ConfiguredPolicy | undefined;
  /** The id of the repository from which `relight copy` took the policy. */
  readonly copiedFrom?: string | undefined;
  /** No agent stands behind the copied policy. */
  readonly isCopiedFromFile?: true | undefined;
}

const reportKind = "retention-policy";

export const hasStreamRules = (policy: ConfiguredPolicy | null | undefined): boolean =>
  Boolean(policy?.perStream?.length);

/** Stream rules are recorded only after the marker, so other sites need not read the record. */
export async function mayHaveStreamRules(repository: Repository): Promise<boolean> {
  // The listing refreshes the timeline.
  await repository.snapshots({ newest: true });
  return repository.timeline?.expiry.isPerStream === true;
}

/** In another policy, the rules must not inherit that policy's `momentsMs`. Pure. */
export function standaloneStreamRules(policy: ConfiguredPolicy): readonly StreamRules[] {
  const policies = new StreamPolicies(policy);
  return (policy.perStream ?? []).map((rules) => ({ ...rules, momentsMs: policies.momentsMsIn(rules) }));
}

/** The record as one policy, to show or pass on. Undefined if none is recorded. Throws like `readPolicyRecord`. */
export async function readRecordedPolicy(repository: Repository): Promise<ConfiguredPolicy | null | undefined> {
  return effectivePolicy(await readPolicyRecord(repository));
}

function effectivePolicy({ policy, fromFile }: PolicyRecord): ConfiguredPolicy | null | undefined {
  if (!fromFile || !policy) return fromFile ?? policy;
  return { ...policy, perStream: overlayRules(standaloneStreamRules(fromFile), policy.perStream) };
}

/** The last match counts, so `upper` wins for every stream that it matches. */
function overlayRules(lower: readonly StreamRules[], upper: readonly StreamRules[] = []): readonly StreamRules[] {
  const patterns = new Set(upper.map(({ match }) => match));
  return [...lower.filter(({ match }) => !patterns.has(match)), ...upper];
}

/** Throws REPOSITORY_DAMAGED, because a guess could delete a stream's history. */
export async function readPolicyRecord(repository: Repository): Promise<PolicyRecord> {
  const newest = (await listReports(repository, reportKind)).at(-1);
  try {
    return newest ? ((await readReport(repository, newest)) as PolicyRecord) : {};
  } catch (error) {
    if (!isRelightError(error, "REPOSITORY_DAMAGED")) throw error;
    throw new RelightError(error.code, `cannot read the recorded retention policy: ${error.message}`, {
      hint: `Reload the agent to save its retention policy again. Without an agent, run forget with the configuration file and ${Flag.replacePolicy}.`,
    });
  }
}

/** Stores the policy if it has changed, and returns the previous one. Idempotent. Throws the store's errors. */
export async function recordPolicy(
  repository: Repository,
  policy: ConfiguredPolicy | undefined,
): Promise<ConfiguredPolicy | undefined> {
  const previous = await readIntactRecord(repository);
  await replaceRecord(repository, previous, { policy: policy ?? null });
  return effectivePolicy(previous ?? {}) ?? undefined;
}

/**
 * Records the policy of a configuration file beside the agent's, in place of that of an earlier file. Only stream rules
 * need that. Returns the patterns that no longer have a recorded rule. Idempotent. Throws the store's errors.
 */
export async function recordFileRules(
  repository: Repository,
  filePolicy: ConfiguredPolicy | null,
  { dryRun = false } = {},
): Promise<readonly string[]> {
  const previous = await readPolicyRecord(repository).catch(ignoring("REPOSITORY_DAMAGED"));
  // A damaged record may have had other rules, and must keep stopping a global `forget`.
  if (!previous) return [];
  const agentPatterns = patternsOf(previous.policy);
  const addsPattern = patternsOf(filePolicy).some((match) => !agentPatterns.includes(match));
  if (!addsPattern && !previous.fromFile) return [];
  if (!dryRun) await replaceRecord(repository, previous, { ...previous, fromFile: filePolicy ?? undefined });
  const remaining = [...patternsOf(filePolicy), ...agentPatterns];
  return patternsOf(previous.fromFile).filter((match) => !remaining.includes(match));
}

const patternsOf = (policy: ConfiguredPolicy | null | undefined): readonly string[] =>
  (policy?.perStream ?? []).map(({ match }) => match);

/** Discards the record, also an agent's or a damaged one, for the policy of a file. Throws the store's errors. */
export async function replaceRecordedPolicy(
  repository: Repository,
  filePolicy: ConfiguredPolicy | null,
): Promise<void> {
  await replaceRecord(repository, await readIntactRecord(repository), { fromFile: filePolicy ?? undefined });
}

/** Passes stream rules on to a copy, unless an agent or another source has recorded a policy there. */
export async function copyRecordedPolicy(source: Repository, target: Repository): Promise<void> {
  if (!(await mayHaveStreamRules(source))) return;
  const record = await readPolicyRecord(source);
  const policy = effectivePolicy(record);
  const previous = await readIntactRecord(target);
  const mayReplace = previous?.policy === undefined ? hasStreamRules(policy) : previous.copiedFrom === source.config.id;
  if (!mayReplace || policy === undefined) return;
  const isCopiedFromFile = record.policy === undefined || record.isCopiedFromFile || undefined;
  await replaceRecord(target, previous, { ...previous, policy, copiedFrom: source.config.id, isCopiedFromFile });
}

async function readIntactRecord(repository: Repository): Promise<PolicyRecord | undefined> {
  const newest = (await listReports(repository, reportKind)).at(-1);
  return newest && (await readIntactReport<PolicyRecord>(repository, newest));
}

async function replaceRecord(
  repository: Repository,
  previous: PolicyRecord | undefined,
  record: PolicyRecord,
): Promise<void> {
  if (hasStreamRules(effectivePolicy(record))) await repository.enablePerStreamRetention();
  if (!isDeepStrictEqual(previous, JSON.parse(JSON.stringify(record))))
    await writeReport(repository, reportKind, record);
}
