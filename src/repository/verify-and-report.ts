import { isRelightError } from "../errors.ts";
import { isDamage } from "./read-snapshots.ts";
import { listReports, readReport, writeReport } from "./reports.ts";
import type { Repository } from "./repository.ts";
import { type Damage, type VerifiedRepository, type VerifyOptions, verifyRepository } from "./verify-repository.ts";

const kind = "verification";
/** A report lists at most this many damaged objects. */
const reportedDamages = 100;

/**
 * Verifies a repository and writes a report. Later backups use the report to store the data of damaged packs again.
 * Throws CANCELLED and the repository's errors.
 */
export async function verifyAndReport(
  repository: Repository,
  options: Omit<VerifyOptions, "suspects"> = {},
): Promise<VerifiedRepository> {
  const known = repository.readsMessages ? await lastDamages(repository) : [];
  const suspects = new Set(known.map(({ object }) => object));
  const verified = await verifyRepository(repository, { ...options, suspects });
  const report = { ...verified, damages: verified.damages.slice(0, reportedDamages) };
  await ifWritable(writeReport(repository, kind, report));
  return verified;
}

/** Verification must also work with read-only access. Returns whether the report was written. */
export async function ifWritable(writing: Promise<unknown>): Promise<boolean> {
  try {
    await writing;
    return true;
  } catch (error) {
    if (isRelightError(error, "STORE_DENIED") || isRelightError(error, "FILE_SYSTEM")) return false;
    throw error;
  }
}

/** Packs that the last verification found damaged. */
export async function damagedPacks(repository: Repository): Promise<ReadonlySet<string>> {
  return new Set((await lastDamages(repository)).map(({ object }) => object.replace(/^packs\//, "")));
}

async function lastDamages(repository: Repository): Promise<readonly Damage[]> {
  const last = (await listReports(repository, kind)).at(-1);
  if (last === undefined) return [];
  try {
    return ((await readReport(repository, last)) as VerifiedRepository).damages;
  } catch (error) {
    // The next verification lists this report as damaged.
    if (isDamage(error)) return [];
    throw error;
  }
}
