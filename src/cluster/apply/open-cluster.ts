import type { NatsConnection } from "@nats-io/nats-core";
import type { SessionNeeds } from "../../jetstream/accounts/account-access.ts";
import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import type { FailedAccount } from "../../jetstream/accounts/in-each-account.ts";
import type { Logins } from "../../jetstream/accounts/logins.ts";
import { OpenAccounts } from "../../jetstream/accounts/open-accounts.ts";
import { accountIdentity, type SiteAccount, type SiteSurvey, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { Context } from "../../system/context.ts";
import type { UnopenedAccount } from "../state/cluster-state.ts";
import type { ClusterSession } from "./cluster-session.ts";

export interface OpenCluster extends ClusterSession {
  /** The given users that could not connect. With all accounts, `unopened` has the failures. */
  readonly unreachable: readonly FailedAccount[];
}

/**
 * Connects to the system account and to every account that can be reached. Throws what `OpenAccounts.open` throws, and
 * the first user's error if there is no connection at all.
 */
export async function openCluster(context: Context, logins: Logins, needs: SessionNeeds): Promise<OpenCluster> {
  const accounts = await OpenAccounts.open(context, logins, { ...needs, choose: accountsOfCluster });
  const { site, system, sessions, unreachable } = accounts;
  if (!system && sessions.length === 0) throw unreachable[0]?.error;
  // A backup that names no account is taken for one of the ordinary account, so a site has none.
  const ordinary = system ? sessions.find(({ account }) => !site && account === logins.users[0]?.label) : sessions[0];
  return {
    session: ordinary?.session,
    account: ordinary?.session.api,
    unreachable: site ? [] : unreachable,
    get system() {
      return accounts.system;
    },
    get others() {
      return accounts.sessions.filter((one) => one !== ordinary).map(({ session }) => session);
    },
    get unopened() {
      return site && accounts.unreachable.map(unopenedAccount);
    },
    get jwts() {
      return accounts.site?.survey.accounts;
    },
    get names() {
      return accounts.site?.names;
    },
    findAccounts: site && (() => accounts.refresh(context)),
    [Symbol.asyncDispose]: () => accounts[Symbol.asyncDispose](),
  };
}

const unopenedAccount = ({ account, error }: FailedAccount): UnopenedAccount => ({
  account: splitIdentity(account).account,
  reason: error.message,
  hint: error.hint,
});

/** The accounts in the domain of the cluster that the system account is connected to. */
function accountsOfCluster({ accounts, servers, systemAccount }: SiteSurvey, system: NatsConnection): string[] {
  const { domain: own, jetstream } = (system.info ?? {}) as { domain?: string; jetstream?: boolean };
  const domain = jetstream ? (own ?? null) : (servers.find((one) => one.jetstream && one.cluster)?.domain ?? null);
  return accounts
    .filter((one) => one.id !== systemAccount && mayHaveStreams(one, domain))
    .map(({ id }) => accountIdentity(id, domain));
}

/** No living server may know an account whose streams were all on a dead one. Its JWT still allows JetStream. */
function mayHaveStreams({ domains, jwt }: SiteAccount, domain: string | null): boolean {
  const limits = (claimsOf(jwt ?? "").nats?.limits ?? {}) as Readonly<Record<string, unknown>>;
  const isAllowed = Boolean(limits.disk_storage || limits.mem_storage || Object.keys(limits.tiered_limits ?? {})[0]);
  return isAllowed || domains.some((one) => one.domain === domain);
}
