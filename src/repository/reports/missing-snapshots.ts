import { inParallel } from "../../system/in-parallel.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { unlessUnreadable } from "../snapshots/latest-entries.ts";
import {
  findAbsences,
  hasSuccessor,
  listUnmatchedIds,
  listWithoutReceipt,
  snapshotPrefix,
  type WithId,
} from "../snapshots/receipts.ts";
import { isOfReleaseWithReceipts } from "../snapshots/snapshot.ts";
import type { ReadFailure } from "./read-failures.ts";
import { listReports } from "./reports.ts";

type Finding = Pick<ReadFailure, "object" | "code" | "text">;

/** How the damage log and a verification list a snapshot that is gone without a `forget`. Pure. */
export const missingSnapshot = (id: string): Finding => ({
  object: snapshotPrefix + id,
  code: "OBJECT_MISSING",
  text: "snapshot is missing",
});

/** Pure. */
export const isMissingSnapshot = ({ object, code }: Omit<Finding, "text">): boolean =>
  code === "OBJECT_MISSING" && /^(?:site-\d+\/)?snapshots\/\d/.test(object);

/** The ids of the missing snapshots among some findings. Pure. */
export const missingSnapshotIds = (findings: readonly Omit<Finding, "text">[]): readonly string[] =>
  findings.filter(isMissingSnapshot).map(({ object }) => object.slice(object.lastIndexOf("/") + 1));

/** Receipts without a snapshot. */
export interface Orphans {
  /** The ids of the snapshots that are gone without a `forget`, oldest first. */
  readonly missing: readonly string[];
  /** The receipts that the retention of an earlier release may have left. */
  readonly spent: readonly WithId[];
}

/** Compares all receipts of a site with its snapshots. Throws the store's errors. */
export async function findMissingSnapshots(site: Catalogue): Promise<Orphans> {
  // A snapshot that is written between the two listings is only a suspect, which `confirmMissing` then finds.
  return await confirmMissing(site, await listUnmatchedIds(site));
}

/** Which of these snapshots are missing by now. It makes no request without ids. Throws the store's errors. */
export async function confirmMissing(site: Catalogue, ids: readonly string[]): Promise<Orphans> {
  return await classifyOrphans(site, (await findAbsences(site, ids)).orphans);
}

/**
 * Releases up to 1.4.0 leave a receipt when they forget its snapshot. So a receipt proves nothing if such a release has
 * worked on the site since, unless it is of the newest snapshot, which retention keeps. `orphans`: oldest first. Throws
 * the store's errors.
 */
export async function classifyOrphans(site: Catalogue, orphans: readonly WithId[]): Promise<Orphans> {
  const [oldest] = orphans;
  if (!oldest) return { missing: [], spent: [] };
  const lastUseMs = await findLastUseByEarlierRelease(site, oldest);
  const spent = new Set(orphans.filter(({ modified }) => Number(modified) <= lastUseMs));
  const newest = [...spent].at(-1);
  if (newest && !(await hasSuccessor(site, newest.id))) spent.delete(newest);
  return { missing: orphans.filter((orphan) => !spent.has(orphan)).map(({ id }) => id), spent: [...spent] };
}

/** A current run can lack a receipt too, after a kill or a refused write. So the snapshots are read, but only so many. */
const maxSnapshotsRead = 8;

/**
 * When an earlier release has last made a backup, or its agent has forgotten snapshots, in ms. 0 if not since the
 * receipt. Its `forget` command leaves no evidence.
 */
async function findLastUseByEarlierRelease(site: Catalogue, since: WithId): Promise<number> {
  let lastUseMs = 0;
  const reports = (await listReports(site, "retention")).filter(({ time }) => time >= since.modified);
  await inParallel(reports, 8, async ({ name, time }) => {
    if (await isEvidence(site, name, hasLeftReceipts)) lastUseMs = Math.max(lastUseMs, Number(time));
  });
  for (const { name, modified } of (await listWithoutReceipt(site, since.id)).slice(-maxSnapshotsRead)) {
    if (await isEvidence(site, name, (stored) => !isOfReleaseWithReceipts(stored)))
      lastUseMs = Math.max(lastUseMs, Number(modified));
  }
  return lastUseMs;
}

function hasLeftReceipts(retentionReport: unknown): boolean {
  const { forgotten, deletesReceipts } = retentionReport as { forgotten: number; deletesReceipts?: true };
  return forgotten > 0 && !deletesReceipts;
}

/** By the repository and the object. An agent asks again with every status while a snapshot is missing. */
const verdicts = new WeakMap<Catalogue, Map<string, boolean>>();

async function isEvidence(site: Catalogue, name: string, test: (content: unknown) => boolean): Promise<boolean> {
  const byName = verdicts.getOrInsert(site, new Map());
  const content = byName.has(name) ? undefined : await site.readNote(name).catch(unlessUnreadable);
  if (content) byName.set(name, test(content));
  return byName.get(name) === true;
}
