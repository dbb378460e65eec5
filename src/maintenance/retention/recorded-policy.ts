import { isDeepStrictEqual } from "node:util";
import { isRelightError, RelightError } from "../../errors.ts";
import { listReports, readIntactReport, readReport, writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import type { KeepRules, StreamRules } from "../../repository/retention/policy.ts";

/** The retention of a configuration file, for one repository. Patterns name accounts as the file does. */
export interface ConfiguredPolicy extends KeepRules {
  readonly perStream?: readonly StreamRules[] | undefined;
}

/** A stored report. It lets a host without the configuration file respect the policy. */
interface PolicyRecord {
  /** null: retention is turned off. */
  readonly policy: ConfiguredPolicy | null;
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

/** Undefined if no agent has recorded one. Throws REPOSITORY_DAMAGED, because a guess could delete a stream's history. */
export async function readRecordedPolicy(repository: Repository): Promise<ConfiguredPolicy | null | undefined> {
  const newest = (await listReports(repository, reportKind)).at(-1);
  try {
    return newest && ((await readReport(repository, newest)) as PolicyRecord).policy;
  } catch (error) {
    if (!isRelightError(error, "REPOSITORY_DAMAGED")) throw error;
    throw new RelightError(error.code, `cannot read the recorded retention policy: ${error.message}`, {
      hint: "Reload the agent, which records its policy again.",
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
  return previous?.policy ?? undefined;
}

/** Passes stream rules on to a copy, unless an agent or another source has recorded a policy there. */
export async function copyRecordedPolicy(source: Repository, target: Repository): Promise<void> {
  if (!(await mayHaveStreamRules(source))) return;
  const policy = await readRecordedPolicy(source);
  const previous = await readIntactRecord(target);
  const mayReplace = previous ? previous.copiedFrom === source.config.id : hasStreamRules(policy);
  if (mayReplace && policy !== undefined)
    await replaceRecord(target, previous, { policy, copiedFrom: source.config.id });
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
  if (hasStreamRules(record.policy)) await repository.enablePerStreamRetention();
  if (!isDeepStrictEqual(previous, JSON.parse(JSON.stringify(record))))
    await writeReport(repository, reportKind, record);
}
