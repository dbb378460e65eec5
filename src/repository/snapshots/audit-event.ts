/** A successful purge or stream deletion, from the server's API audit. Any client of the account can forge one. */
export interface AuditEvent {
  readonly kind: "purge" | "delete";
  /** As in the stream's snapshot entries. */
  readonly account: string;
  readonly stream: string;
  /** When the server answered the request, by the server's clock. In the format of `Date.toISOString`. */
  readonly at: string;
  /** When the event arrived, by the store's clock. In the same format. */
  readonly receivedAt: string;
  /** How many messages a purge removed. */
  readonly messages?: number | undefined;
  /** Set if only messages with these subjects or patterns were purged. Untrusted text. */
  readonly subjects?: readonly string[] | undefined;
  readonly client: AuditClient;
}

/** Who sent the request. All fields are untrusted text: escape them wherever they are shown. */
export interface AuditClient {
  readonly user?: string | undefined;
  /** The connection's name, which is usually that of the program. */
  readonly name?: string | undefined;
  readonly host?: string | undefined;
  /** Set instead of the other fields if the request came over a leaf node connection: the server at its other end. */
  readonly leaf?: string | undefined;
}

const maxSubjects = 100;

/** The subjects of several purges. Undefined if one of them may have removed any subject, or if there are too many. */
export function joinSubjects(purges: readonly Pick<AuditEvent, "subjects">[]): readonly string[] | undefined {
  if (purges.some(({ subjects }) => subjects === undefined)) return undefined;
  const joined = new Set(purges.flatMap(({ subjects = [] }) => subjects));
  return joined.size <= maxSubjects ? [...joined] : undefined;
}
