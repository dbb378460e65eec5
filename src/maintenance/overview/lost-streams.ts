import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import type { Repository } from "../../repository/repository.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { shortNameList } from "../../text/text.ts";
import { FactReader, type RepositoryFacts } from "./facts.ts";
import { coveredLosses, foundLosses, lossRecordsOf } from "./history-alarms.ts";
import { belongsTo, type FoundLoss } from "./incidents.ts";
import { overviewOf } from "./overview.ts";

/**
 * The streams whose loss is neither undone nor released, as "ACCOUNT/STREAM": those of one incident, or with true all.
 * `among`: names or patterns that narrow them. `target`: the one account that they will be restored into.
 *
 * Throws NO_STREAMS if there is none, what {@link lostForAccount} throws, and the repository's read errors.
 */
export async function lostStreams(
  repository: Repository,
  incident: string | true,
  among: readonly string[] = [],
  target?: string,
): Promise<readonly string[]> {
  const found = await findLost(repository, incident, among);
  return (target === undefined ? found.lost : lostForAccount(found, target)).map(keyOf);
}

/**
 * The lost streams that may be restored into an account. Those of another account must be named with their account,
 * unless the target has no backups of its own, as after a rebuild with new keys. Throws ACCOUNT_MISMATCH and USAGE. Pure.
 */
export function lostForAccount(
  { lost, names, backedUp }: FoundStreams<StreamName>,
  target: string,
): readonly StreamName[] {
  const isNamedWithAccount = (stream: StreamName): boolean =>
    names.some((name) => name.includes("/") && !name.startsWith("*/") && matchesStreamName(stream, name));
  const meant = lost.filter((stream) => stream.account === target || isNamedWithAccount(stream));
  if (meant.length > 0) return meant;
  const accounts = [...new Set(lost.map(({ account }) => account))];
  const hasOwnBackups = backedUp.some(({ account }) => account === target);
  if (!hasOwnBackups && accounts.length === 1) return lost;
  const message = `the lost streams belong to ${shortNameList(accounts)}, but you are connected to account ${target}`;
  throw new RelightError(hasOwnBackups ? "ACCOUNT_MISMATCH" : "USAGE", message, {
    hint: `Pass ${Flag.context} for account ${accounts[0]}. To restore its streams into ${target} instead, specify '${accounts[0]}/*'.`,
  });
}

/** The same for a release, which gives up all losses of a stream. So it throws USAGE if one is not of the incident. */
export async function streamsToRelease(
  repository: Repository,
  incident: string | true,
  among: readonly string[] = [],
): Promise<readonly string[]> {
  const { lost } = await findLost(repository, incident, among);
  const mixed = lost.filter(({ hasOtherLoss }) => hasOtherLoss).map(keyOf);
  if (mixed.length === 0) return lost.map(keyOf);
  const message = `cannot release the incident: other unresolved data loss affects ${shortNameList(mixed)}`;
  throw new RelightError("USAGE", message, {
    hint: hintWith`List the losses with ${suggested`relight status`}. If they were all intentional, release each affected stream first: ${suggested`relight release ${mixed[0]}`}`,
  });
}

interface LostStream extends StreamName {
  readonly hasOtherLoss: boolean;
}

interface FoundStreams<Stream> {
  readonly lost: readonly Stream[];
  /** The names that narrow the selection, with accounts as the repository spells them. */
  readonly names: readonly string[];
  /** All streams that have a backup. */
  readonly backedUp: readonly StreamName[];
}

async function findLost(
  repository: Repository,
  incident: string | true,
  among: readonly string[],
): Promise<FoundStreams<LostStream>> {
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
    return isMeant ? { account: loss.account, stream: loss.stream, hasOtherLoss: count < loss.backups.length } : [];
  });
  if (lost.length > 0) return { lost, names, backedUp: facts.streams };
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
