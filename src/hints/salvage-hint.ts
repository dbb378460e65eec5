import { shellCommand } from "./shell-command.ts";

/** What to do about a stream that lacks only messages that a salvage could not read. `key`: "ACCOUNT/STREAM". */
export const salvageHint = (key: string): string =>
  "The backup is damaged, and its readable messages were already salvaged. Restore the rest from an intact copy of the repository, if you have one. " +
  `Then clear the alarm, and accept any remaining data loss, with \`${shellCommand`relight release ${key}`}\`.`;
