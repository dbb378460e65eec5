import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import type { AccountImport } from "../../jetstream/accounts/read-imports.ts";
import { accountIdentity, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { StreamSource } from "../../jetstream/api-types.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";

interface KnownAccount {
  readonly id: string;
  readonly jwt: string | null;
  /** For an account without a JWT, if a server has reported them. */
  readonly imports?: readonly AccountImport[] | undefined;
}

interface Named {
  readonly account: string;
  readonly stream: string;
}

/** How often an account may export what it has imported. */
const maxHops = 8;

/** The imports of an account. Pure. */
export function importsIn(jwt: string | null | undefined): readonly AccountImport[] {
  const imports = jwt ? claimsOf(jwt).nats?.imports : undefined;
  return Array.isArray(imports) ? imports.filter((one) => typeof one === "object" && one !== null) : [];
}

/** Finds the stream that a mirror or source copies from, also in another account or domain. Pure. */
export class OriginFinder {
  readonly #imports: ReadonlyMap<string, readonly AccountImport[]>;
  readonly #byName: ReadonlyMap<string, readonly Named[]>;

  constructor(accounts: readonly KnownAccount[], streams: readonly Named[]) {
    this.#imports = new Map(
      accounts.flatMap(({ id, jwt, imports }) => (jwt === null && !imports ? [] : [[id, imports ?? importsIn(jwt)]])),
    );
    this.#byName = Map.groupBy(streams, ({ stream }) => stream);
  }

  /**
   * Returns the origin's key, or none if it is outside of the site. If the imports of the copy's account are
   * unknown, every stream of that name in another account may be the origin.
   */
  find(copy: Named, { name, external }: StreamSource): readonly string[] {
    const namesakes = this.#byName.get(name) ?? [];
    const found = external?.api ? this.follow(copy.account, external.api, name) : copy.account;
    const isInFile = ({ account }: Named): boolean => !this.#imports.has(splitIdentity(account).account);
    if (found === undefined)
      return isInFile(copy) ? namesakes.filter(({ account }) => account !== copy.account).map(keyOf) : [];
    const exact = namesakes.filter(({ account }) => account === found);
    const { domain } = splitIdentity(found);
    if (exact.length > 0 || domain === splitIdentity(copy.account).domain) return exact.map(keyOf);
    // A leaf node with accounts in its own file has other names for them than its hub.
    const there = namesakes.filter(({ account }) => splitIdentity(account).domain === domain);
    return there.filter((one) => isInFile(one) !== isInFile(copy)).map(keyOf);
  }

  /** Follows the request for a consumer, as a server sends it, to the account and domain that answer. */
  follow(from: string, api: string, stream: string): string | undefined {
    let { account, domain } = splitIdentity(from);
    let subjects = ["", ".consumer", ".consumer.filter"].map((end) => `${api}.CONSUMER.CREATE.${stream}${end}`);
    for (let hops = 0; hops < maxHops; hops++) {
      const subject = subjects[0] ?? "";
      if (subject.startsWith("$JS.API.")) return accountIdentity(account, domain);
      const [next] = (this.#imports.get(account) ?? []).flatMap((one) => {
        const mapped = one.type === "service" ? subjects.flatMap((asked) => exported(one, asked) ?? []) : [];
        return mapped.length > 0 ? [{ account: one.account ?? "", subjects: mapped }] : [];
      });
      if (next) ({ account, subjects } = next);
      else {
        const named = /^\$JS\.([^.]+)\.API\./.exec(subject)?.[1];
        return named === undefined ? undefined : accountIdentity(account, named);
      }
    }
    return undefined;
  }
}

/** The subject that the exporter gets for one that is asked. Undefined if the import is not for it. */
function exported({ subject = "", local_subject: local, to }: AccountImport, asked: string): string | undefined {
  const [pattern, remote] = local ? [local, subject] : [subject, to || subject];
  const tokens = pattern.split(".");
  const given = asked.split(".");
  const wildcards: string[] = [];
  let rest = "";
  for (const [at, token] of tokens.entries()) {
    const value = given[at];
    if (value === undefined) return undefined;
    if (token === ">") rest = given.slice(at).join(".");
    else if (token === "*") wildcards.push(value);
    else if (/^\$\d+$/.test(token)) wildcards[Number(token.slice(1)) - 1] = value;
    else if (token !== value) return undefined;
  }
  if (rest === "" && tokens.length !== given.length) return undefined;
  const fill = (token: string): string => {
    if (token === ">") return rest;
    return token === "*" ? (wildcards.shift() ?? token) : token;
  };
  return remote.split(".").map(fill).join(".");
}
