import { isOlderJwt } from "../../jetstream/accounts/account-jwt.ts";
import { isSignedByOperator } from "../../jetstream/accounts/jwt-signers.ts";
import type { Site, SiteAccount, SiteSurvey } from "../../jetstream/accounts/site.ts";

export interface RecordedSite extends Omit<Site, "accounts"> {
  readonly accounts: readonly RecordedAccount[];
}

export interface RecordedAccount extends SiteAccount {
  /** Since when the servers no longer have it; RFC 3339. It keeps its last JWT. */
  readonly vanishedAt?: string | undefined;
}

export const isDeletedAccount = ({ vanishedAt }: Pick<RecordedAccount, "vanishedAt">): boolean => Boolean(vanishedAt);

/** Adds to a survey what it could not see, and the accounts that are gone, from the record before. Pure. */
export function continueSite(survey: SiteSurvey, last: RecordedSite | undefined, now: Date): RecordedSite {
  if (last === undefined) return survey;
  const isWhole = survey.gaps.length === 0;
  // A leaf node that has lost its connection leaves no trace at the hub, so its domain is simply not there.
  const isSeen = (domain: string | null): boolean => isWhole && survey.servers.some((one) => one.domain === domain);
  const withUnseen = (seen: SiteAccount["domains"], old: SiteAccount): SiteAccount["domains"] => {
    const domains = new Map(seen.map(({ domain, streams }) => [domain, streams]));
    for (const { domain, streams } of old.domains.filter((one) => !isSeen(one.domain) && one.streams.length > 0)) {
      domains.set(domain, [...new Set([...streams, ...(domains.get(domain) ?? [])])].sort());
    }
    const sorted = [...domains].sort(([a], [b]) => ((a ?? "") < (b ?? "") ? -1 : 1));
    return sorted.map(([domain, streams]) => ({ domain, streams }));
  };
  const known = new Map(last.accounts.map((account) => [account.id, account]));
  // A leaf node may keep the JWT of a deleted account in its file, after the hub has dropped it.
  const isLeftOnLeaf = ({ id, domains }: SiteAccount): boolean => {
    const old = known.get(id);
    const hasLeft = ({ domain }: SiteAccount["domains"][number]): boolean =>
      isSeen(domain) && !domains.some((one) => one.domain === domain);
    return Boolean(survey.unlisted?.includes(id) && (old?.vanishedAt || old?.domains.some(hasLeft)));
  };
  const accounts = survey.accounts
    .filter((one) => !isLeftOnLeaf(one))
    .map((account): RecordedAccount => {
      const old = known.get(account.id);
      known.delete(account.id);
      if (old === undefined) return account;
      // A resolver that is behind must not bring revoked users back.
      const isBehind = old.jwt !== null && (account.jwt === null || isOlderJwt(account.jwt, old.jwt));
      const { name, jwt } = isBehind ? old : account;
      return { id: account.id, name, jwt, domains: withUnseen(account.domains, old) };
    });
  const gone = [...known.values()].map((old): RecordedAccount => {
    const domains = withUnseen([], old);
    // A deleted account takes its leaf nodes along. Only the accounts of a leaf's own file may still be behind them.
    const wasResolved = old.jwt !== null && isSignedByOperator(old.jwt, survey.operators);
    const isGone = isWhole && survey.listsAll && (domains.length === 0 || wasResolved);
    const vanishedAt = old.vanishedAt ?? (isGone ? now.toISOString() : undefined);
    return { ...old, domains: isGone ? [] : domains, vanishedAt };
  });
  const answered = new Set(survey.servers.map(({ name }) => name));
  return {
    operators: survey.servers.length > 0 ? survey.operators : last.operators,
    systemAccount: survey.systemAccount ?? last.systemAccount,
    servers: [...survey.servers, ...last.servers.filter(({ name, domain }) => !answered.has(name) && !isSeen(domain))],
    accounts: [...accounts, ...gone],
  };
}
