import { AccountNames } from "../../jetstream/accounts/account-names.ts";

let shown = AccountNames.none;

/** From now on, text for people has these names in the place of the accounts' keys. JSON keeps the keys. */
export function showNames(names: AccountNames): void {
  shown = names;
}

/** The names of the repository or the site that the running command has opened. */
export const shownNames = (): AccountNames => shown;
