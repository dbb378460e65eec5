import type { NatsConnection } from "@nats-io/nats-core";
import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { accountIdentity, type SiteAccount, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { OpenOptions, SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { Session } from "../../jetstream/session.ts";
import type { AccountJwts } from "../observe/find-foreign-origins.ts";
import type { UnopenedAccount } from "../state/cluster-state.ts";
import type { ClusterSession } from "./cluster-session.ts";

/**
 * Connects to every account of the cluster that `access` is connected to. The result closes `access`, also if this
 * fails. Throws what a survey of the site throws.
 */
export async function openAllAccounts(access: SiteAccess, options: Omit<OpenOptions, "jwt">): Promise<ClusterSession> {
  await using opening = new AsyncDisposableStack();
  const session = opening.use(new AllAccounts(access, options));
  await session.findAccounts();
  opening.move();
  return session;
}

/** No account is the ordinary one, so a backup that names no account is never taken for that of the first. */
class AllAccounts implements ClusterSession {
  readonly session = undefined;
  readonly account = undefined;
  unopened: readonly UnopenedAccount[] = [];
  jwts: AccountJwts = [];
  readonly #access: SiteAccess;
  readonly #options: Omit<OpenOptions, "jwt">;
  readonly #sessions = new Map<string, Session>();

  constructor(access: SiteAccess, options: Omit<OpenOptions, "jwt">) {
    this.#access = access;
    this.#options = options;
  }

  get system(): NatsConnection {
    return this.#access.system;
  }

  get others(): readonly Session[] {
    return [...this.#sessions.values()];
  }

  get names(): AccountNames {
    return this.#access.names;
  }

  readonly findAccounts = async (): Promise<void> => {
    const { accounts, servers, systemAccount, listsAll, gaps } = await this.#access.survey(this.#options.signal);
    const { domain: own, jetstream } = (this.system.info ?? {}) as { domain?: string; jetstream?: boolean };
    const domain = jetstream ? (own ?? null) : (servers.find((one) => one.jetstream && one.cluster)?.domain ?? null);
    const wanted = accounts
      .filter((one) => one.id !== systemAccount && mayHaveStreams(one, domain))
      .map(({ id }) => accountIdentity(id, domain));
    this.jwts = accounts;
    const kept = new Set(wanted);
    for (const [identity, session] of this.#sessions) {
      const isDeleted = listsAll && gaps.length === 0 && !kept.has(identity);
      if (!isDeleted && !session.api.connection.isClosed()) continue;
      this.#sessions.delete(identity);
      await session[Symbol.asyncDispose]();
    }
    const lacking = wanted.filter((identity) => !this.#sessions.has(identity));
    const { sessions, unreachable } = await this.#access.openAll(lacking, this.#options);
    for (const { account, session } of sessions) this.#sessions.set(account, session);
    this.unopened = unreachable.map(({ account, error: { message, hint } }) => {
      return { account: splitIdentity(account).account, reason: message, hint };
    });
  };

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.others.map((session) => session[Symbol.asyncDispose]()));
    await this.#access[Symbol.asyncDispose]();
  }
}

/** No living server may know an account whose streams were all on a dead one. Its JWT still allows JetStream. */
function mayHaveStreams({ domains, jwt }: SiteAccount, domain: string | null): boolean {
  const limits = (claimsOf(jwt ?? "").nats?.limits ?? {}) as Readonly<Record<string, unknown>>;
  const isAllowed = Boolean(limits.disk_storage || limits.mem_storage || Object.keys(limits.tiered_limits ?? {})[0]);
  return isAllowed || domains.some((one) => one.domain === domain);
}
