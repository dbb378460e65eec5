import { RelightError } from "../../errors.ts";
import { shellCommand } from "../../shell-command.ts";
import { accountIdentity, type SiteAccount, splitIdentity } from "./site.ts";

const publicKey = /\bA[A-Z2-7]{55}\b/g;
/** Letters of a key that tell namesakes apart. */
const shortKey = 8;

/**
 * Turns the public keys of accounts into names for people, and back. Accounts of the same name get the start of their
 * keys as well, as in "APP~ADM4KQ2Z". An account that it does not know keeps its key.
 */
export class AccountNames {
  static readonly none = new AccountNames([]);
  readonly #labels = new Map<string, string>();
  readonly #ids = new Map<string, readonly string[]>();

  constructor(accounts: readonly Pick<SiteAccount, "id" | "name">[]) {
    const byId = new Map(accounts.map(({ id, name }) => [id, name === id ? id : plainName(name) || id]));
    for (const [name, namesakes] of Map.groupBy(byId.keys(), (id) => byId.get(id) as string)) {
      this.#ids.set(name, namesakes);
      const starts = new Set(namesakes.map((id) => id.slice(0, shortKey)));
      for (const id of namesakes) {
        const marked = id === name ? id : `${name}~${starts.size === namesakes.length ? id.slice(0, shortKey) : id}`;
        // A name that is another account's key must not stand for this one.
        const isClear = namesakes.length === 1 && (id === name || !byId.has(name));
        this.#labels.set(id, isClear ? name : marked);
        if (marked !== name) this.#ids.set(marked, [id]);
      }
    }
    for (const id of byId.keys()) this.#ids.set(id, [id]);
  }

  /** "APP" or "APP@hub" for an {@link accountIdentity}. */
  nameOf(identity: string): string {
    const { account, domain } = splitIdentity(identity);
    return this.#labels.get(identity) ?? accountIdentity(this.#labels.get(account) ?? account, domain);
  }

  /** The reverse of {@link nameOf}. What is no known name stays as it is. Throws USAGE for a name of several accounts. */
  identityOf(typed: string): string {
    const { account, domain } = splitIdentity(typed);
    const [id = account, ...others] = this.#ids.get(account) ?? [];
    if (others.length === 0) return accountIdentity(id, domain);
    const choices = [id, ...others].map((one) => shellCommand`${this.nameOf(accountIdentity(one, domain))}`);
    throw new RelightError("USAGE", `several accounts have the name ${account}`, {
      hint: `Name one of them: ${choices.join(" or ")}`,
    });
  }

  /** Applies {@link identityOf} to the account in "APP/ORDERS" or "APP/*". */
  streamOf(typed: string): string {
    const slash = typed.lastIndexOf("/");
    return slash < 0 ? typed : `${this.identityOf(typed.slice(0, slash))}${typed.slice(slash)}`;
  }

  /** Puts names in the place of the keys in one of Relight's own sentences. */
  inText(text: string): string {
    return this.#labels.size === 0 ? text : text.replace(publicKey, (key) => this.#labels.get(key) ?? key);
  }
}

/** A JWT may have any name. What has a meaning in a stream's name, a shell or a terminal becomes "_". */
const plainName = (name: string): string => name.replace(/[^\p{L}\p{N}_.+:-]/gu, "_").replace(/^-/, "_");
