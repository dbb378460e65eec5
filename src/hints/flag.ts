import { agentFlags } from "./flags/agent-flags.ts";
import { backupFlags } from "./flags/backup-flags.ts";
import { clusterFlags } from "./flags/cluster-flags.ts";
import { connectionFlags } from "./flags/connection-flags.ts";
import type { FlagDeclaration } from "./flags/flag-declaration.ts";
import { generalFlags } from "./flags/general-flags.ts";
import { historyFlags } from "./flags/history-flags.ts";
import { messageFlags } from "./flags/message-flags.ts";
import { repositoryFlags } from "./flags/repository-flags.ts";
import { restoreFlags } from "./flags/restore-flags.ts";

const declared = {
  ...agentFlags,
  ...backupFlags,
  ...clusterFlags,
  ...generalFlags,
  ...historyFlags,
  ...connectionFlags,
  ...messageFlags,
  ...repositoryFlags,
  ...restoreFlags,
};

export type FlagKey = keyof typeof declared;

/** Every flag of the command line. */
export const flagDeclarations: Readonly<Record<FlagKey, FlagDeclaration>> = declared;

/** The names of the flags, for hints. So the compiler finds a hint whose flag does not exist. */
export const Flag = Object.fromEntries(
  Object.entries(flagDeclarations).map(([key, { name }]) => [key, name]),
) as Readonly<Record<FlagKey, string>>;
