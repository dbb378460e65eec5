import { backupFiles } from "./files/backup.ts";
import { mergeFiles } from "./files/merge.ts";
import { planningFiles } from "./files/planning.ts";
import { recoveryFiles } from "./files/recovery.ts";
import { repositoryFiles } from "./files/repository.ts";
import { swapFiles } from "./files/swap.ts";
import { targetFiles } from "./files/target.ts";
import { verdictFiles, verdictFloors } from "./files/verdicts.ts";

/** The files in which a bug loses data, or hides a loss. `npm run mutate` measures their tests. */
export const decidingFiles: Readonly<Record<string, readonly string[]>> = {
  swap: swapFiles,
  target: targetFiles,
  merge: mergeFiles,
  recovery: recoveryFiles,
  planning: planningFiles,
  repository: repositoryFiles,
  backup: backupFiles,
  verdicts: [...verdictFiles, ...Object.keys(verdictFloors)],
};
