import { type Check, finding } from "./finding.ts";

/** D22: accounts that `--all-accounts` could not open. A recovery would leave their streams out. */
export const checkAccounts: Check = {
  id: "D22",
  title: "account access",
  needs: [],
  examine: ({ later: { sight } }) =>
    [...Map.groupBy(sight.unopened ?? [], ({ hint }) => hint)].flatMap(([hint, accounts]) =>
      finding("D22", "critical", {
        title: "Cannot connect to some accounts. Their streams cannot be checked or recovered.",
        evidence: accounts.map(({ account, reason }) => `${account}: ${reason}`),
        hint,
      }),
    ),
};
