import { groupDigits } from "../../text/text.ts";
/** The result of verifying one stream: plain JSON data. Both ends of a range belong to it. */
export interface VerifiedStream {
  readonly account: string;
  readonly stream: string;
  readonly verdict: Verdict;
  /** One sentence for a person: what is wrong, or why the stream is not proven. */
  readonly reason: string;
  readonly leader: string | null;
  /** What was read; null: only counters were compared. */
  readonly content: VerifiedContent | null;
  /** Sorted by server. */
  readonly replicas: readonly VerifiedReplica[];
}

export type Verdict =
  /** Everything that was to be checked is well: the counters, and the content if it was read. */
  | "proven"
  /** A replica lacks messages, cannot be read, or differs from the others. */
  | "damaged"
  /** Something could not be seen or read. */
  | "unproven";

export interface VerifiedContent {
  /** The part that was read. It ends at the last sequence at the start of the verification. */
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** How many messages at least one replica has. */
  readonly messages: number;
  /** Only a sample was read: both ends, and random parts in between. */
  readonly sampled: boolean;
  readonly tookMs: number;
}

export interface VerifiedReplica {
  readonly server: string;
  readonly verdict: Verdict;
  /** The counters that its server reports; null: it reported none. */
  readonly counted: { readonly messages: number; readonly firstSeq: number; readonly lastSeq: number } | null;
  /** How many messages were read from it; null: it was not read. */
  readonly read: number | null;
  /** Sequences that it counts but that cannot be read. */
  readonly unreadable: readonly SequenceRun[];
  /** Sequences that others have and this replica lacks. */
  readonly missing: readonly SequenceRun[];
  /** Sequences whose message differs from the other replicas. */
  readonly unlike: readonly SequenceRun[];
  /** What is wrong with its counters, for a person. */
  readonly counters: readonly string[];
  /** Why it was not read to its end; null: it was. */
  readonly notRead: string | null;
  /** Only of a damaged one, with the system account: the directory `jetstream` of its server. */
  readonly directory?: string;
}

export type SequenceRun = readonly [first: number, last: number];

/** How many sequences the ranges contain. */
export function countRunSequences(runs: readonly SequenceRun[]): number {
  return runs.reduce((sum, [first, last]) => sum + last - first + 1, 0);
}

/** The worst of several verdicts. */
export function worstOf(verdicts: readonly Verdict[]): Verdict {
  if (verdicts.includes("damaged")) return "damaged";
  return verdicts.includes("unproven") ? "unproven" : "proven";
}

/** Describes in one sentence a stream whose content was read. */
export function describeVerified({ verdict, replicas, content }: Omit<VerifiedStream, "reason">): string {
  const named = (wanted: VerifiedStream["verdict"]): string =>
    replicas
      .filter((replica) => replica.verdict === wanted)
      .map(({ server }) => server)
      .join(", ");
  if (verdict === "damaged") {
    const whole = named("proven");
    const bad = replicas.filter((replica) => replica.verdict === "damaged");
    const parts = bad.map(({ server, unreadable, missing, unlike, counters }) => {
      const facts = [
        unreadable.length > 0 ? `${messages(unreadable)} unreadable` : "",
        missing.length > 0 ? `${messages(missing)} missing` : "",
        unlike.length > 0 ? `${messages(unlike)} mismatched` : "",
        ...counters,
      ];
      return `${server}: ${facts.filter((fact) => fact !== "").join(", ")}`;
    });
    return `${parts.join("; ")} (${whole === "" ? "no intact replica" : `intact on ${whole}`})`;
  }
  if (verdict === "unproven") {
    const why = replicas.find(({ notRead }) => notRead !== null);
    return why
      ? `cannot read the replica on ${why.server}: ${why.notRead}`
      : `the replica on ${named("unproven")} kept changing during the check`;
  }
  if (content?.sampled) return "sampled messages match on all replicas";
  return replicas.length === 1
    ? "the single replica is fully readable"
    : `messages match on ${replicas.length === 2 ? "both" : `all ${replicas.length}`} replicas`;
}

function messages(runs: readonly SequenceRun[]): string {
  const count = countRunSequences(runs);
  return `${groupDigits(count)} message${count === 1 ? "" : "s"}`;
}

/**
 * The result for a stream whose content cannot be read safely. It is judged by its counters. `reason`: why it was not
 * read. Pure.
 */
export function withoutContent(counted: VerifiedStream, reason: string): VerifiedStream {
  const verdict = worstOf([counted.verdict, "unproven"]);
  const unread = `the messages were not read: ${reason}`;
  return {
    ...counted,
    verdict,
    reason: verdict === "damaged" ? `${counted.reason}; ${unread}` : `${counted.reason}, but ${unread}`,
    replicas: counted.replicas.map((replica) => ({
      ...replica,
      verdict: worstOf([replica.verdict, "unproven"]),
      notRead: reason,
    })),
  };
}
