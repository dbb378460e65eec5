import { RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { wildcardMatcher } from "../../text/wildcard.ts";
import { accountKey } from "./account-key.ts";
import { accountIdentity, type SiteAccount, splitIdentity } from "./site.ts";

/** A key that stands for its account. One in a path, in a stream's name or after the word "key" does not. */
const alone = String.raw`(?<=^|[\s"'(])(?<!\bkeys? |--map-account )${accountKey.source}(?![\w=-]|\.\w)`;
/** The id of a recovery's step, such as "restore:KEY/ORDERS". */
const inStep = String.raw`(?<=(?:^|\s)(?:[a-z-]+:)+)${accountKey.source}(?=/)`;
const publicKey = new RegExp(`${alone}|${inStep}`, "g");
type NamedAccount = Pick<SiteAccount, "id" | "name"> & Partial<Pick<SiteAccount, "domains">>;

/** Letters of a key that tell namesakes apart. */
const shortKey = 8;

/**
 * Turns the public keys of accounts into names for people, and back. Accounts of the same name get the start of their
 * keys as well, as in "APP~ADM4KQ2Z". An account that it does not know keeps its key.
 */
export class AccountNames {
  static readonly none = new AccountNames([]);
  readonly #accounts: readonly NamedAccount[];
  readonly #labels = new Map<string, string>();
  readonly #ids = new Map<string, readonly string[]>();

  readonly #domains = new Map<string, SiteAccount["domains"]>();

  constructor(accounts: readonly NamedAccount[]) {
    this.#accounts = [...new Map(accounts.map(({ id, name, domains = [] }) => [id, { id, name, domains }])).values()];
    for (const { id, domains = [] } of accounts) this.#domains.set(id, domains);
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

  /** The names by public key, for JSON. Undefined if no account has one. */
  get byKey(): Readonly<Record<string, string>> | undefined {
    const named = [...this.#labels].filter(([id, label]) => id !== label);
    return named.length === 0 ? undefined : Object.fromEntries(named);
  }

  /** Merges two sets of names. A name in `newer` wins, unless it is only the account's key. */
  with(newer: AccountNames): AccountNames {
    const known = new Map(this.#accounts.map(({ id, name }) => [id, name]));
    const named = newer.#accounts.map((one) =>
      one.name === one.id ? { ...one, name: known.get(one.id) ?? one.id } : one,
    );
    return new AccountNames([...this.#accounts, ...named]);
  }

  /** The same names, for a choice among these streams. A backup has streams that the site no longer has. */
  among(streams: Iterable<{ readonly account: string; readonly stream: string }>): AccountNames {
    const domains = [...Map.groupBy(streams, ({ account }) => account)].map(([identity, own]) => {
      return { ...splitIdentity(identity), streams: own.map(({ stream }) => stream) };
    });
    const byId = Map.groupBy(domains, ({ account }) => account);
    return new AccountNames(this.#accounts.map(({ id, name }) => ({ id, name, domains: byId.get(id) ?? [] })));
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
    throw new RelightError("USAGE", `multiple accounts are named ${account}`, {
      hint: `Specify the account as ${choices.join(" or ")}`,
    });
  }

  /** Applies {@link identityOf} to the account in "APP/ORDERS" or "APP/*", and adds the domain if that is left out. */
  streamOf(typed: string): string {
    const slash = typed.lastIndexOf("/");
    if (slash < 0) return typed;
    const identity = this.identityOf(typed.slice(0, slash));
    const stream = typed.slice(slash + 1);
    const domains = this.#domains.get(identity) ?? [];
    if (domains.length === 0 || domains.some(({ domain }) => domain === null)) return `${identity}/${stream}`;
    const fitting = domains.length === 1 ? domains : domains.filter(({ streams }) => streams.includes(stream));
    return `${accountIdentity(identity, fitting.length === 1 ? (fitting[0]?.domain ?? null) : "*")}/${stream}`;
  }

  /** {@link streamOf} for each. A pattern of accounts, as in "SHOP*" before the slash, becomes the accounts that fit. */
  streamsOf(typed: readonly string[]): readonly string[] {
    return typed.flatMap((name) => {
      const slash = name.lastIndexOf("/");
      const { account, domain } = splitIdentity(name.slice(0, Math.max(0, slash)));
      if (account === "*" || !account.includes("*") || this.byKey === undefined) return this.streamOf(name);
      const fits = wildcardMatcher(account);
      const fitsStream = wildcardMatcher(name.slice(slash + 1));
      const found = [...this.#labels].flatMap(([id, label]) =>
        (this.#domains.get(id) ?? []).flatMap((one) => {
          const isMeant = fits(label) && (domain === null || wildcardMatcher(domain)(one.domain ?? ""));
          const hasStream = one.streams.some(fitsStream);
          return isMeant && hasStream ? `${accountIdentity(id, one.domain)}${name.slice(slash)}` : [];
        }),
      );
      // As it is, the pattern might fit keys, which all begin with an A.
      return found.length > 0 ? found : `~${name}`;
    });
  }

  /** Puts names in the place of the keys in one of Relight's own sentences. */
  inText(text: string): string {
    return this.#labels.size === 0 ? text : text.replace(publicKey, (key) => this.#labels.get(key) ?? key);
  }
}

/** A JWT may have any name. What has a meaning in a stream's name, a shell or a terminal becomes "_". */
const plainName = (name: string): string => name.replace(/[^\p{L}\p{N}_.+:-]/gu, "_").replace(/^[-.]/, "_");
