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
  readonly client: AuditClient;
}

/** Who sent the request. All fields are untrusted text: escape them wherever they are shown. */
export interface AuditClient {
  readonly user?: string | undefined;
  /** The connection's name, which is usually that of the program. */
  readonly name?: string | undefined;
  readonly host?: string | undefined;
}
