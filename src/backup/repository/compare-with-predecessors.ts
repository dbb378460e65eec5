// `site move` may end a site that has backups, such as the second set of servers in a conflict. A backup compares the
// servers only with its own site, so it would miss the loss of a message that only the ended site has stored.

import { ignoring } from "../../errors.ts";
import { type KnownSite, predecessorsOf, type Takeover } from "../../repository/known-site.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSites, withSites, writeSite } from "../../repository/sites/site-list.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isLoss } from "../../repository/snapshots/snapshot.ts";
import type { StreamInRun } from "./account-backup.ts";
import type { AccountSource } from "./accounts-of-run.ts";
import type { Visited } from "./named-accounts.ts";
import { type PlanOptions, planBackup } from "./plan-backup.ts";

/** A run that has stored its streams. */
interface StoredRun {
  readonly source: AccountSource;
  readonly visited: Pick<Visited<unknown>, "accounts">;
  readonly results: readonly StreamInRun[];
}

/** By "ACCOUNT/STREAM". */
interface Comparison {
  readonly compared: ReadonlySet<string>;
  readonly lost: ReadonlySet<string>;
}

/**
 * Compares the servers with the last backups of the sites that this one has taken over, once for each stream, and notes
 * the result there. It must follow the run's reads, so that the run has stored whatever the comparison finds intact.
 * A stream that cannot be compared is left to the next run, and stays a warning. Throws the store's errors.
 */
export async function compareWithPredecessors(
  repository: Repository,
  run: StoredRun,
  options: PlanOptions,
): Promise<void> {
  const { site } = repository;
  if (site?.movedAt === undefined) return;
  const isOfRun = (key: string): boolean => run.visited.accounts.some(({ account }) => key.startsWith(`${account}/`));
  for (const predecessor of predecessorsOf(await readSites(repository), site)) {
    if (!predecessor.takeover?.uncompared.some(isOfRun)) continue;
    const comparison = await compare(repository, predecessor, run, options).catch(ignoring());
    options.signal?.throwIfAborted();
    if (comparison) await ifWritable(noteComparison(repository, predecessor, comparison));
  }
}

async function compare(
  repository: Repository,
  predecessor: KnownSite,
  { source, results }: StoredRun,
  { signal, clock, shard, exclude, expectPurges }: PlanOptions,
): Promise<Comparison> {
  const stored = new Set(results.filter(({ status }) => status === "stored").map(keyOf));
  const due = stored.intersection(new Set(predecessor.takeover?.uncompared));
  const plan = await planBackup(repository.ofSite(predecessor), source, {
    signal,
    clock,
    shard,
    exclude,
    expectPurges,
    allowEmpty: true,
    comparesEnds: true,
    isCovered: (stream) => due.has(keyOf(stream)),
  });
  return {
    compared: new Set(plan.results.filter(({ status }) => status === "planned").map(keyOf)),
    lost: new Set(plan.unexpected.filter(isLoss).map(keyOf)),
  };
}

function noteComparison(repository: Repository, { id }: KnownSite, { compared, lost }: Comparison): Promise<void> {
  return withSites(repository, async (sites) => {
    const site = sites.find((candidate) => candidate.id === id);
    if (!site?.takeover) return;
    const { uncompared, lacking } = site.takeover;
    const takeover: Takeover = {
      uncompared: uncompared.filter((key) => !compared.has(key) && !lost.has(key)),
      lacking: [...lacking, ...uncompared.filter((key) => lost.has(key))],
    };
    if (takeover.uncompared.length < uncompared.length) await writeSite(repository, { ...site, takeover });
  });
}
