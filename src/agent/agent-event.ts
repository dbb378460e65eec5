/** Something that the agent did or found, for its log. */
export interface AgentEvent {
  readonly kind: /** It has the lease, or waits while another agent has it. */
    | "working"
    | "waiting"
    /** Where the page is. */
    | "page"
    | "backup"
    | "backup-failed"
    /** Backups wait until the cluster is well again. */
    | "paused"
    | "verification"
    | "retention"
    | "copy"
    | "drill"
    | "alarm"
    | "alarm-ended"
    | "reloaded"
    /** The agent could not do something, and tries again. */
    | "trouble";
  /** RFC 3339, by the clock of this host. */
  readonly at: string;
  /** A sentence for a person. */
  readonly text: string;
  readonly hint?: string | undefined;
}

export type Report = (kind: AgentEvent["kind"], text: string, hint?: string) => void;
