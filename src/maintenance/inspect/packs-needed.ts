import type { Repository } from "../../repository/repository.ts";
import { packsOf } from "../../repository/snapshots/snapshot.ts";
import { readChosenStates } from "../../source/choose-state.ts";

/** The packs that a restore of a snapshot or a time reads. A time between two backups needs both. */
export async function packsNeeded(repository: Repository, snapshot: string): Promise<ReadonlySet<string>> {
  const states = await readChosenStates(repository, { snapshot });
  return packsOf({ streams: [...states.values()].flatMap(({ entry, next }) => (next ? [entry, next] : [entry])) });
}
