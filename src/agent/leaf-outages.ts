import type { FailedAccount } from "../backup/repository/backup-to-repository.ts";
import { isRelightError, type RelightError } from "../errors.ts";
import type { SiteSurvey } from "../jetstream/accounts/site.ts";
import type { RepositoryFacts } from "../maintenance/overview/facts.ts";
import { isLeafAccount } from "../maintenance/overview/leaf-accounts.ts";
import { isOutage } from "./site-faults.ts";

/** Nobody has answered. An error with a server's own code, such as "JetStream not enabled", is an answer. */
const isUnreachable = (error: RelightError): boolean =>
  isOutage(error) || (isRelightError(error, "JETSTREAM_UNAVAILABLE") && error.context.errCode === undefined);

/** Whether an account or a server has failed only because a leaf node is offline. Pure. */
export function isLeafOutage(
  facts: Pick<RepositoryFacts, "site" | "newest">,
  { account, error }: FailedAccount,
  survey: Pick<SiteSurvey, "servers"> | undefined,
): boolean {
  // The hub lists a leaf node for minutes after its link has died, so the survey reports it as a silent server.
  const leaf = facts.site?.leafServers?.find(({ name }) => account === `server ${name}`);
  // If another server of its domain answers, the leaf cluster is online and has lost a member.
  if (leaf) return survey?.servers.every(({ domain }) => domain !== leaf.domain) ?? false;
  return isLeafAccount(facts, account) && isUnreachable(error);
}
