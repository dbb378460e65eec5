import type { Repository } from "../repository/repository.ts";
import type { AccountLine } from "./account-line.ts";
import type { Report } from "./agent-event.ts";
import type { AgentSettings, RepositorySettings } from "./configuration/settings.ts";
import type { RepositoryView } from "./repository-view.ts";

export type JobName = "backup" | "first-backup" | "verification" | "retention" | "drill" | "copy";

/** What the jobs of a scheduler share. It is valid while this process has the lease. */
export interface JobContext {
  readonly settings: AgentSettings;
  readonly repository: Repository;
  readonly view: RepositoryView;
  readonly lines: readonly AccountLine[];
  readonly tool: string;
  readonly report: Report;
  /** Resolves only if this process still has the lease. Throws LEASE_LOST. */
  readonly confirm: () => Promise<void>;
  /** For copies. Nothing is written there without the lease. */
  readonly openRepository: (settings: RepositorySettings) => Promise<Repository>;
  /** Gets each job that has ended, also one that failed. It must not throw. */
  readonly onDone: (job: JobName, seconds: number, ok: boolean) => void;
}
