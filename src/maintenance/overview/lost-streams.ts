import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import { unreleasedLosses } from "../../repository/retention/unreleased-losses.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import { keyOf, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import { isNamed } from "../../source/select-streams.ts";
import { earlierLosses, lossesOf } from "./earlier-losses.ts";
import { FactReader } from "./facts.ts";
import { coveredLosses, foundLosses } from "./history-alarms.ts";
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
  const now = await repository.store.now();
  const facts = await new FactReader(repository).read(now);
  const names = await withAccountKeys(repository, among, facts.streams);
  const open = unreleasedLosses(facts.streams, facts.restores);
  // An agent's incident has only the streams that it backs up.
  const told = facts.newest.targets ? coveredLosses(facts, overviewOf(facts, now)) : open;
  const ofIncident = async (id: string): Promise<readonly FoundLoss[]> => {
    // A vanished stream gets a later alarm when it is created again. It still belongs to the incident of the first one.
    const first = await earlierLosses(repository, told, (name) =>
      readUndamaged(repository, name).then((one) => one && lossesOf(one)),
    );
    return [...foundLosses(facts, told), ...first].filter((loss) => belongsTo(id, loss));
  };
  const losses = incident === true ? open : await ofIncident(incident);
  const meant = losses.filter((one) => names.length === 0 || names.some((name) => isNamed(one, name)));
  if (meant.length > 0) return [...new Set(meant.map(keyOf))];
  throw new RelightError("NO_STREAMS", `no loss${incident === true ? "" : ` of the incident ${incident}`} is open`, {
    hint: hintWith`It may be undone or released already. See what is open: ${suggested`relight status`}`,
  });
}
