import { isDeepStrictEqual } from "node:util";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { listReports, readIntactReport, readReport, writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { type KeepRules, StreamPolicies, type StreamRules } from "../../repository/retention/policy.ts";

/** The retention of a configuration file, for one repository. Patterns name accounts as the file does. */
export interface ConfiguredPolicy extends KeepRules {
  readonly perStream?: readonly StreamRules[] | undefined;
}

/** A stored report. It lets a host without the configuration file respect the policy. */
interface PolicyRecord {
  /** null: retention is turned off. Missing: only `forget` has recorded a policy. */
  readonly policy?: ConfiguredPolicy | null | undefined;
  /** What `forget` has taken from configuration files. It never overrides `policy`. */
  readonly fromFile?: ConfiguredPolicy | undefined;
  /** The id of the repository from which `relight copy` took the policy. */
  readonly copiedFrom?: string | undefined;
}

const reportKind = "retention-policy";

export const hasStreamRules = (policy: ConfiguredPolicy | null | undefined): boolean =>
  Boolean(policy?.perStream?.length);

/** Stream rules are recorded only after the marker, so other sites need not read the record. */
export async function mayHaveStreamRules(repository: Repository): Promise<boolean> {
  // The listing refreshes the timeline.
  await repository.snapshots();
  return repository.timeline?.expiry.isPerStream === true;
}

/** Whether recording this policy writes the marker, which locks earlier releases out of the site. */
export const locksOutEarlierReleases = async (
  repository: Repository,
  policy: ConfiguredPolicy | null | undefined,
): Promise<boolean> => hasStreamRules(policy) && !(await mayHaveStreamRules(repository));

/** In another policy, the rules must not inherit that policy's `momentsMs`. Pure. */
export function standaloneStreamRules(policy: ConfiguredPolicy): readonly StreamRules[] {
  const policies = new StreamPolicies(policy);
  return (policy.perStream ?? []).map((rules) => ({ ...rules, momentsMs: policies.momentsMsIn(rules) }));
}

/** Undefined if none is recorded. Throws REPOSITORY_DAMAGED, because a guess could delete a stream's history. */
export async function readRecordedPolicy(repository: Repository): Promise<ConfiguredPolicy | null | undefined> {
  return effectivePolicy(await readRecord(repository));
}

function effectivePolicy({ policy, fromFile }: PolicyRecord): ConfiguredPolicy | null | undefined {
  if (!fromFile) return policy;
  return { ...(policy ?? fromFile), perStream: overlayRules(fromFile.perStream, policy?.perStream) };
}

/** The last match counts, so `upper` wins for every stream that it matches. */
function overlayRules(lower: readonly StreamRules[] = [], upper: readonly StreamRules[] = []): readonly StreamRules[] {
  const patterns = new Set(upper.map(({ match }) => match));
  return [...lower.filter(({ match }) => !patterns.has(match)), ...upper];
}

async function readRecord(repository: Repository): Promise<PolicyRecord> {
  const newest = (await listReports(repository, reportKind)).at(-1);
  try {
    return newest ? ((await readReport(repository, newest)) as PolicyRecord) : {};
  } catch (error) {
    if (!isRelightError(error, "REPOSITORY_DAMAGED")) throw error;
    throw new RelightError(error.code, `cannot read the recorded retention policy: ${error.message}`, {
      hint: "Reload the agent to save its retention policy again.",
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
 * Adds the stream rules of a configuration file to the record, for sites without an agent. The file may be outdated, so
 * it removes no pattern, and replaces only rules that came from a file. Idempotent. Throws the store's errors.
 */
export async function recordFileRules(repository: Repository, filePolicy: ConfiguredPolicy): Promise<void> {
  const previous = await readRecord(repository).catch(ignoring("REPOSITORY_DAMAGED"));
  // A damaged record may have had other rules, and must keep stopping a global `forget`.
  if (!previous) return;
  const agentPatterns = new Set(previous.policy?.perStream?.map(({ match }) => match));
  const fileRules = standaloneStreamRules(filePolicy).filter(({ match }) => !agentPatterns.has(match));
  if (fileRules.length === 0) return;
  const fromFile = { ...filePolicy, perStream: overlayRules(previous.fromFile?.perStream, fileRules) };
  await replaceRecord(repository, previous, { ...previous, fromFile });
}

/** Passes stream rules on to a copy, unless an agent or another source has recorded a policy there. */
export async function copyRecordedPolicy(source: Repository, target: Repository): Promise<void> {
  if (!(await mayHaveStreamRules(source))) return;
  const policy = await readRecordedPolicy(source);
  const previous = await readIntactRecord(target);
  const mayReplace = previous?.policy === undefined ? hasStreamRules(policy) : previous.copiedFrom === source.config.id;
  if (mayReplace && policy !== undefined)
    await replaceRecord(target, previous, { ...previous, policy, copiedFrom: source.config.id });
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
