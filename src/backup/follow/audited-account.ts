import type { ServerInfo } from "@nats-io/nats-core";
import { AuditSubscription, type AuditSubscriptionOptions } from "../../jetstream/audit-subscription.ts";
import { type AuditedRequest, decodeAudit, showsLeafLink, type TokenRisk } from "../../jetstream/decode-audit.ts";
import { type LeafFinding, LeafProbe } from "../../jetstream/leaf-probe.ts";
import { isAtLeast, parseServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import type { NamedSession } from "../repository/named-accounts.ts";
import type { LeafGate } from "./leaf-gate.ts";

export interface AuditedAccountOptions extends Pick<AuditSubscriptionOptions, "clock" | "onGap"> {
  /** Without a gate, the account is subscribed whatever its leaf node connections. */
  readonly gate: LeafGate | undefined;
  readonly onRequest: (request: AuditedRequest) => void;
}

const issuerKey = Buffer.from('"issuer_key":');
const maxRememberedIds = 4_096;
/** How long a probe waits for further servers. A backup waits for the first probe. */
const probeQuietMs = { first: 500, later: 1_500 };

/** Passes on each purge and deletion in the JetStream of one session, once, while its gate is open. */
export class AuditedAccount {
  readonly session: Session;
  /** Resolves when the account is subscribed, or is known not to be. Never rejects. */
  readonly firstProbe: Promise<void>;
  readonly #options: AuditedAccountOptions;
  readonly #leafProbe: LeafProbe;
  #subscription: AuditSubscription | undefined;
  /** When the last probe began, by the monotonic clock. Undefined while one is running. */
  #probedAt: number | undefined;
  #isClosed = false;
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
    this.#leafProbe = new LeafProbe(session.api, options.clock);
    this.firstProbe = options.gate ? this.#probe(probeQuietMs.first) : Promise.resolve();
    if (!options.gate) this.#setSubscribed(true);
  }

  /** `accountCount`: how many accounts share the process's budget for probes. */
  tick(accountCount: number): void {
    this.#subscription?.tick();
    const { gate, clock } = this.#options;
    if (!gate || this.#probedAt === undefined) return;
    const intervalMs = gate.probeIntervalMs(accountCount * this.#leafProbe.responseCount);
    if (clock.monotonic() - this.#probedAt >= intervalMs) void this.#probe(probeQuietMs.later);
  }

  close(): void {
    this.#isClosed = true;
    this.#setSubscribed(false);
  }

  async #probe(quietMs: number): Promise<void> {
    const began = this.#options.clock.monotonic();
    this.#probedAt = undefined;
    const finding = await this.#leafProbe.probe(quietMs);
    this.#probedAt = began;
    if (finding) this.#observe(finding);
  }

  #observe(finding: LeafFinding): void {
    const { gate, clock } = this.#options;
    if (!gate || this.#isClosed) return;
    gate.observe(finding, clock.monotonic());
    this.#setSubscribed(gate.isOpen);
  }

  #setSubscribed(isSubscribed: boolean): void {
    if (isSubscribed) {
      const onPayload = (payload: Buffer): void => this.#receive(payload);
      this.#subscription ??= new AuditSubscription(this.session, { ...this.#options, onPayload });
      return;
    }
    this.#subscription?.close();
    this.#subscription = undefined;
  }

  get #server(): Partial<ServerInfo> & { readonly domain?: string } {
    return this.session.api.info ?? {};
  }

  /** Whether the streams are on the connected server or its cluster. Across a leaf node link, little is known. */
  get #isLocal(): boolean {
    return this.#server.jetstream === true && this.#server.domain === this.#domain;
  }

  #receive(payload: Buffer): void {
    this.#hasSeenIssuer ||= payload.includes(issuerKey);
    const request = decodeAudit(payload, () => this.#tokenRisk());
    // The next event may be the large one, so this cannot wait for a probe.
    if (this.#options.gate && showsLeafLink(payload, this.#server)) this.#observe("linked");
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
