import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { isAccountKey } from "../../jetstream/accounts/account-key.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { accountIdentity, type SiteAccount, splitIdentity } from "../../jetstream/accounts/site.ts";
import { shortNameList } from "../../text/text.ts";

type Accounts = readonly Pick<SiteAccount, "id" | "name">[];

/** Says which account of the site gets the streams of an account in the backup. */
export class AccountMap {
  readonly #ids = new Map<string, string>();
  readonly #names: { readonly old: AccountNames; readonly site: AccountNames };

  /**
   * `pairs`: old and new, each a name or a key. "*" and "*" pair all accounts that have the same name. `site` has only
   * the accounts that its servers list, unless `listsAll`. Throws USAGE.
   */
  constructor(
    pairs: readonly (readonly [string, string])[],
    old: Accounts,
    site: { readonly accounts: Accounts; readonly listsAll: boolean },
  ) {
    this.#names = { old: new AccountNames(old), site: new AccountNames(site.accounts) };
    const oldIds = new Set(old.map(({ id }) => id));
    // Only an account with a new key can be meant by the name of an old one.
    const fresh = site.accounts.filter(({ id }) => !oldIds.has(id));
    for (const [from, to] of pairs.filter(([from]) => from !== "*")) {
      const id = this.#names.old.identityOf(from);
      if (!oldIds.has(id)) throw unknown("the backup", from, old);
      const target = (fresh.some(({ name }) => name === to) ? new AccountNames(fresh) : this.#names.site).identityOf(
        to,
      );
      const isKnown = site.accounts.some((one) => one.id === target) || (!site.listsAll && isAccountKey(to));
      if (!isKnown) throw unknown("the site", to, site.accounts);
      if ((this.#ids.get(id) ?? target) !== target)
        throw new RelightError("USAGE", `${Flag.mapAccount} specifies ${from} twice`);
      this.#ids.set(id, target);
    }
    if (pairs.some(([from]) => from === "*")) {
      const [olds, news] = [old, fresh].map((accounts) => Map.groupBy(accounts, ({ name }) => name));
      for (const { id, name } of old.filter((one) => !this.#ids.has(one.id))) {
        const [namesake, ...more] = news?.get(name) ?? [];
        if (namesake && more.length + (olds?.get(name)?.length ?? 0) > 1) throw ambiguous(name);
        if (namesake) this.#ids.set(id, namesake.id);
      }
    }
    for (const [target, ids] of Map.groupBy(oldIds, (id) => this.targetOf(id))) {
      if (ids.length === 1) continue;
      const names = shortNameList(ids.map((id) => this.#names.old.nameOf(id)));
      throw new RelightError(
        "USAGE",
        `the streams of ${names} would all be restored into account ${this.#names.site.nameOf(target)}`,
        {
          hint: `Map each account to a different target with ${Flag.mapAccount}.`,
        },
      );
    }
  }

  targetOf(id: string): string {
    return this.#ids.get(id) ?? id;
  }

  /** The account and domain that get the streams of `identity`, and their name for people. */
  placeOf(identity: string): { readonly account: string; readonly name: string } {
    const { account: id, domain } = splitIdentity(identity);
    const account = accountIdentity(this.targetOf(id), domain);
    return { account, name: (account === identity ? this.#names.old : this.#names.site).nameOf(account) };
  }
}

function unknown(where: string, typed: string, accounts: Accounts): RelightError {
  const names = shortNameList(accounts.map(({ name }) => name).sort());
  const push = where === "the site" ? " If the account is new, push it to the servers first." : "";
  return new RelightError("USAGE", `${Flag.mapAccount}: account ${typed} not found in ${where}`, {
    hint: `Available accounts: ${names}.${push}`,
  });
}

const ambiguous = (name: string): RelightError =>
  new RelightError("USAGE", `${Flag.mapAccount}: multiple accounts are named ${name}`, {
    hint: `Pass ${Flag.mapAccount} once per account, using public keys instead of names.`,
  });
