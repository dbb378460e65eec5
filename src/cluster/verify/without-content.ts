import { type VerifiedStream, worstOf } from "./verified-stream.ts";

/**
 * The result for a stream whose content cannot be read safely. It is judged by its counters. `reason`: why it was not
 * read. Pure.
 */
export function withoutContent(counted: VerifiedStream, reason: string): VerifiedStream {
  const verdict = worstOf([counted.verdict, "unproven"]);
  const unread = `its content was not read: ${reason}`;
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
