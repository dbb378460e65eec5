import { type Check, finding } from "./finding.ts";

/** D22: accounts that `--all-accounts` could not open. A recovery would leave their streams out. */
export const checkAccounts: Check = {
  id: "D22",
  title: "accounts that cannot be opened",
  needs: [],
  examine: ({ later: { sight } }) =>
    [...Map.groupBy(sight.unopened ?? [], ({ hint }) => hint)].flatMap(([hint, accounts]) =>
      finding("D22", "critical", {
        title: "Relight cannot open these accounts, so it can neither check nor recover their streams.",
        evidence: accounts.map(({ account, reason }) => `${account}: ${reason}`),
        hint,
      }),
    ),
};
