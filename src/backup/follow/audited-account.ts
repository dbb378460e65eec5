import { AuditSubscription, type AuditSubscriptionOptions } from "../../jetstream/audit-subscription.ts";
import { type AuditedRequest, decodeAudit, type TokenRisk } from "../../jetstream/decode-audit.ts";
import { isAtLeast, parseServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import type { NamedSession } from "../repository/named-accounts.ts";

export interface AuditedAccountOptions extends Pick<AuditSubscriptionOptions, "clock" | "onGap"> {
  readonly onRequest: (request: AuditedRequest) => void;
}

const issuerKey = Buffer.from('"issuer_key":');
const maxRememberedIds = 4_096;

/** Passes on each purge and deletion in the JetStream of one session, once. */
export class AuditedAccount {
  readonly session: Session;
  readonly #options: AuditedAccountOptions;
  readonly #subscription: AuditSubscription;
  /** Empty if the server does not report it. */
  readonly #accountId: string;
  /** Undefined if neither the settings nor the connected server name one. */
  readonly #domain: string | undefined;
  readonly #recentIds = new Set<string>();
  /** An auth callout accepts any token. Its users have an issuer, but clusters remove that from the events of purges. */
  #hasSeenIssuer = false;

  constructor({ session, account }: NamedSession, options: AuditedAccountOptions) {
    this.session = session;
    this.#options = options;
    this.#domain = /^\$JS\.([^.]+)\.API$/.exec(session.api.prefix)?.[1] ?? this.#server.domain;
    const suffix = `@${this.#domain}`;
    this.#accountId = account.endsWith(suffix) ? account.slice(0, -suffix.length) : account;
    this.#subscription = new AuditSubscription(session, { ...options, onPayload: (payload) => this.#receive(payload) });
  }

  tick(): void {
    this.#subscription.tick();
  }

  close(): void {
    this.#subscription.close();
  }

  get #server(): Partial<{ domain: string; version: string; jetstream: boolean; auth_required: boolean }> {
    return this.session.api.info ?? {};
  }

  /** Whether the streams are on the connected server or its cluster. Across a leaf node link, little is known. */
  get #isLocal(): boolean {
    return this.#server.jetstream === true && this.#server.domain === this.#domain;
  }

  #receive(payload: Buffer): void {
    this.#hasSeenIssuer ||= payload.includes(issuerKey);
    const request = decodeAudit(payload, () => this.#tokenRisk());
    if (!request || !this.#isOwn(request) || this.#recentIds.has(request.id)) return;
    this.#recentIds.add(request.id);
    if (this.#recentIds.size > maxRememberedIds) this.#recentIds.delete(this.#recentIds.values().next().value ?? "");
    this.#options.onRequest(request);
  }

  #tokenRisk(): TokenRisk {
    const version = parseServerVersion(this.#server.version ?? "");
    const redactsTokens = this.#isLocal && version !== undefined && isAtLeast(version, 2, 11, 2);
    // A server without authentication reports whatever token a client sends.
    return { mayExposeTokens: !redactsTokens, mayHaveOtherTokens: this.#hasSeenIssuer || !this.#server.auth_required };
  }

  /** Events also arrive from leaf nodes and through imports, where another stream may have the same name. */
  #isOwn({ domain, account }: AuditedRequest): boolean {
    // A server without JetStream forwards requests to a domain that only the stream's state can confirm.
    if (this.#domain === undefined && !this.#server.jetstream) return true;
    if (domain !== (this.#domain ?? "")) return false;
    // The two ends of a leaf node link may name the account differently.
    return !this.#isLocal || this.#accountId === "" || account === this.#accountId;
  }
}
