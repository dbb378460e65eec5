import type { AccountSource } from "../backup/repository/accounts-of-run.ts";
import type { RelightError } from "../errors.ts";
import type { AlarmOrigin } from "../maintenance/overview/alarm.ts";
import type { Repository } from "../repository/repository.ts";
import type { Context } from "../system/context.ts";
import type { AgentAccounts } from "./agent-accounts.ts";
import type { AgentSettings, RepositorySettings } from "./configuration/settings.ts";
import type { RepositoryView } from "./repository-view.ts";

/** Something that the agent did or found, for its log. */
export interface AgentEvent extends EventDetails {
  readonly kind: /** It has the lease, or waits while another agent has it. */
    | "working"
    | "waiting"
    /** Targets, schedules and retention as they were understood. */
    | "settings"
    /** What is probably a slip in the settings, or a failed sign-in. */
    | "warning"
    /** Where the page is. */
    | "page"
    | "backup"
    | "backup-failed"
    /** How a stream is followed between backups, or why it is not. */
    | "following"
    /** Backups wait until the cluster is well again. */
    | "paused"
    | "verification"
    | "retention"
    | "copy"
    | "drill"
    /** Somebody has restored a stream, or undone a loss. */
    | "restore"
    | "alarm"
    | "alarm-ended"
    /** A receiver that had failed has got its alarms. */
    | "delivered"
    | "reloaded"
    /** The agent could not do something, and tries again. */
    | "trouble";
  /** RFC 3339, by the clock of this host. */
  readonly at: string;
  /** A sentence for a person. */
  readonly text: string;
  readonly hint?: string | undefined;
}

export type LogLevel = "info" | "warn" | "error";

/** Structured fields of an event. Each is set only where it applies. */
export interface EventDetails {
  /** The drill, verification or copy finished but found a problem, or continuous backup is failing. */
  readonly failed?: boolean | undefined;
  /** Overrides the default level of the event's kind. */
  readonly level?: LogLevel | undefined;
  /** The account's label, as in alarms and metrics. */
  readonly account?: string | undefined;
  readonly stream?: string | undefined;
  /** Duration of the job, in milliseconds. */
  readonly durationMs?: number | undefined;
  /** Bytes added by a backup or copy, read from replicas, or freed by retention. */
  readonly bytes?: number | undefined;
}

export type Report = (kind: AgentEvent["kind"], text: string, hint?: string, details?: EventDetails) => void;

export const jobNames = ["backup", "first-backup", "verification", "replicas", "retention", "drill", "copy"] as const;

export type JobName = (typeof jobNames)[number];

/** The agent's work goes on until it is cancelled, so it always has a signal. */
export type AgentContext = { readonly [Key in keyof Context]-?: NonNullable<Context[Key]> };

/** The end of the process, as opposed to a reload or the loss of a lease. */
export interface AgentEnd {
  readonly signal: AbortSignal;
  /** Set if following has ended without all that had happened until then. */
  unstored?: RelightError | undefined;
}

/** What the jobs of a scheduler share. Its signal is aborted when this process no longer has the lease. */
export interface JobContext extends AgentContext {
  readonly settings: AgentSettings;
  readonly repository: Repository;
  readonly view: RepositoryView;
  /** With all accounts, `SiteWatch` keeps them. */
  readonly accounts: AgentAccounts;
  readonly tool: string;
  readonly end?: AgentEnd | undefined;
  readonly report: Report;
  readonly origin: AlarmOrigin;
  /** Resolves only if this process still has the lease. Throws LEASE_LOST. */
  readonly confirm: () => Promise<void>;
  /** Resolves only if these servers are the repository's site. Throws what `stayWithSite` throws. */
  readonly confirmSite: (servers: AccountSource, signal?: AbortSignal) => Promise<void>;
  /** For copies. Nothing is written there without the lease. */
  readonly openRepository: (settings: RepositorySettings) => Promise<Repository>;
  /** Gets each job that has ended, also one that failed. It must not throw. */
  readonly onDone: (job: JobName, seconds: number, ok: boolean) => void;
  /** Gets the bytes that each snapshot has added to the repository. */
  readonly onBytesAdded?: ((bytes: number) => void) | undefined;
}
