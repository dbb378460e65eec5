import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/retention/unreleased-losses.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { shortNameList } from "../../text/text.ts";
import { FactReader, type RepositoryFacts } from "./facts.ts";
import { coveredLosses, foundLosses, lossRecordsOf } from "./history-alarms.ts";
import { belongsTo, type FoundLoss } from "./incidents.ts";
import { overviewOf } from "./overview.ts";

/**
 * The streams whose loss is neither undone nor released, as "ACCOUNT/STREAM": those of one incident, or with true all.
 * `among`: names or patterns that narrow them. Throws NO_STREAMS if there is none, and the repository's read errors.
 */
export async function lostStreams(
  repository: Repository,
  incident: string | true,
  among: readonly string[] = [],
): Promise<readonly string[]> {
  return (await findLost(repository, incident, among)).map(({ key }) => key);
}

/** The same for a release, which gives up all losses of a stream. So it throws USAGE if one is not of the incident. */
export async function streamsToRelease(
  repository: Repository,
  incident: string | true,
  among: readonly string[] = [],
): Promise<readonly string[]> {
  const lost = await findLost(repository, incident, among);
  const mixed = lost.filter(({ hasOtherLoss }) => hasOtherLoss).map(({ key }) => key);
  if (mixed.length === 0) return lost.map(({ key }) => key);
  const message = `cannot release the incident: other unresolved data loss affects ${shortNameList(mixed)}`;
  throw new RelightError("USAGE", message, {
    hint: hintWith`List the losses with ${suggested`relight status`}. If they were all intentional, release each affected stream first: ${suggested`relight release ${mixed[0]}`}`,
  });
}

interface LostStream {
  readonly key: string;
  readonly hasOtherLoss: boolean;
}

async function findLost(
  repository: Repository,
  incident: string | true,
  among: readonly string[],
): Promise<readonly LostStream[]> {
  const now = await repository.store.now();
  const facts = await new FactReader(repository).read(now);
  const names = await withAccountKeys(repository, among, facts.streams);
  const open = unreleasedLosses(facts.streams, facts.restores);
  // An agent's incident has only the streams that it backs up.
  const told = facts.newest.targets ? coveredLosses(facts, overviewOf(facts, now)) : open;
  const countOf = incident === true ? undefined : lossesInIncident(facts, told, incident);
  const lost = open.flatMap((loss) => {
    const count = countOf?.(keyOf(loss)) ?? loss.backups.length;
    const isMeant = count > 0 && (names.length === 0 || names.some((name) => matchesStreamName(loss, name)));
    return isMeant ? { key: keyOf(loss), hasOtherLoss: count < loss.backups.length } : [];
  });
  if (lost.length > 0) return lost;
  throw new RelightError(
    "NO_STREAMS",
    `no unresolved data loss found${incident === true ? "" : ` for incident ${incident}`}`,
    {
      hint: hintWith`The loss may already have been undone or released. To list active alarms, run: ${suggested`relight status`}`,
    },
  );
}

/** Returns a function that counts how many of a stream's open losses belong to the incident. */
function lossesInIncident(
  facts: RepositoryFacts,
  open: readonly UnreleasedLoss[],
  incident: string,
): (key: string) => number {
  const records = lossRecordsOf(facts);
  // A vanished stream gets a later alarm when it is created again. It still belongs to the incident of the first one.
  const first = open.flatMap(({ account, stream, backups }) =>
    backups.flatMap((backup) => {
      const record = records.get(keyOf({ account, stream }))?.find(({ backupAt }) => backupAt === backup);
      return record ? { account, stream, code: record.kind, at: record.detectedAt } : [];
    }),
  );
  const groups = [foundLosses(facts, open), first].map((losses: readonly FoundLoss[]) =>
    Map.groupBy(
      losses.filter((loss) => belongsTo(incident, loss)),
      keyOf,
    ),
  );
  return (key) => Math.max(...groups.map((byStream) => byStream.get(key)?.length ?? 0));
}
