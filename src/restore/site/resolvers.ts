import { ignoring, RelightError } from "../../errors.ts";
import { isOlderJwt } from "../../jetstream/accounts/account-jwt.ts";
import { readJwt } from "../../jetstream/accounts/read-jwts.ts";
import { answerIn, gather, type SystemLink } from "../../jetstream/accounts/system-requests.ts";
import { inParallel } from "../../system/in-parallel.ts";

interface Answer<Data> {
  readonly server?: { readonly id?: string; readonly name?: string };
  readonly data?: Data;
  readonly error?: { readonly description?: string };
}

/** How long the other servers get after one has answered. */
const othersMs = 1_000;

interface Listed {
  readonly server: string;
  readonly serverId: string;
  readonly ids: ReadonlySet<string>;
}

const pack = "$SYS.REQ.CLAIMS.PACK";

/** The ids of the servers that are known to have no full resolver. Only a full one listens for `pack`. */
async function withoutFullResolver(
  link: SystemLink,
  { servers, systemAccount }: Site,
): Promise<Set<string | undefined>> {
  const body = JSON.stringify({ subscriptions: true, account: systemAccount ?? undefined, test: pack });
  const asking = gather(link, "$SYS.REQ.SERVER.PING.SUBSZ", ({ length }) => (length >= servers ? 0 : othersMs), body);
  const answers = ((await asking.catch(ignoring("PERMISSION_DENIED"))) ?? []).map(
    answerIn<Answer<{ readonly subscriptions_list?: readonly { readonly subject: string }[] }>>,
  );
  const others = answers.filter(
    ({ data }) => data && !data.subscriptions_list?.some(({ subject }) => subject === pack),
  );
  // The site has a full resolver. If no server shows it, their answers say nothing.
  return new Set(others.length < servers ? others.map(({ server }) => server?.id) : []);
}

interface Site {
  /** How many it has. */
  readonly servers: number;
  readonly systemAccount: string | null;
}

/** The resolvers of a site, as they were a moment ago. Methods throw PERMISSION_DENIED, CONNECTION_LOST. */
export class Resolvers {
  readonly #link: SystemLink;
  /** The accounts of each server that has a full resolver. */
  readonly #lists: readonly Listed[];
  /** A cache has only the accounts that were used on its server, and fetches the others. */
  readonly #caches: readonly Listed[];

  private constructor(link: SystemLink, lists: readonly Listed[], caches: readonly Listed[]) {
    this.#link = link;
    this.#lists = lists;
    this.#caches = caches;
  }

  static async ask(link: SystemLink, site: Site): Promise<Resolvers> {
    const [answers, notFull] = await Promise.all([
      gather(link, "$SYS.REQ.CLAIMS.LIST", ({ length }) => (length >= site.servers ? 0 : othersMs)),
      withoutFullResolver(link, site),
    ]);
    const lists = answers.map(answerIn<Answer<readonly string[]>>).map(({ server, data }): Listed => {
      return { server: server?.name ?? "", serverId: server?.id ?? "", ids: new Set(data) };
    });
    const { full = [], caches = [] } = Object.groupBy(lists, (one) => (notFull.has(one.serverId) ? "caches" : "full"));
    return new Resolvers(link, full, caches);
  }

  /** The servers whose resolvers do not have an account. */
  lacking(id: string): readonly string[] {
    return this.#lists.filter(({ ids }) => !ids.has(id)).map(({ server }) => server);
  }

  /** The newest JWT that any server has of each of these accounts. One that no server gives is left out. */
  async newest(accounts: readonly string[]): Promise<Map<string, string>> {
    const jwts = new Map<string, string>();
    await inParallel(accounts, 16, async (id) => {
      const jwt = await this.#newest(id).catch(ignoring("TIMEOUT"));
      if (jwt !== undefined) jwts.set(id, jwt);
    });
    return jwts;
  }

  /**
   * Makes sure that every resolver has the account, with `jwt` or a newer one. A server stores whatever it gets, so
   * the times are compared here. Returns whether `jwt` was sent. Also throws RESTORE_FAILED, TIMEOUT.
   */
  async push(id: string, jwt: string): Promise<boolean> {
    const there = await this.#newest(id);
    const best = there === undefined || isOlderJwt(there, jwt) ? jwt : there;
    if (best === there && this.lacking(id).length === 0) return false;
    const all = this.#lists.length + this.#caches.length;
    const wait = ({ length }: readonly unknown[]): number => (length >= all ? 0 : this.#link.timeoutMs);
    const answers = (await gather(this.#link, "$SYS.REQ.CLAIMS.UPDATE", wait, best)).map(answerIn<Answer<unknown>>);
    const refused = answers.find(({ error }) => error);
    if (refused) {
      const text = `server ${refused.server?.name} rejected the account JWT: ${refused.error?.description}`;
      throw new RelightError("RESTORE_FAILED", text, {
        hint: "Reissue the account JWT with the operator key, push it, and rerun this command.",
      });
    }
    if (answers.length === 0) throw new RelightError("TIMEOUT", "no server confirmed the account JWT update");
    return best === jwt;
  }

  async #newest(id: string): Promise<string | undefined> {
    const holders = this.#lists.filter(({ ids }) => ids.has(id)).length;
    if (holders === 0) {
      // A cache that has outlived the full resolvers may have a newer one than any backup.
      const caches = this.#caches.filter(({ ids }) => ids.has(id)).map(({ serverId }) => serverId);
      return caches.length > 0 ? await readJwt(this.#link, id, caches, 0) : undefined;
    }
    const jwt = await readJwt(this.#link, id, [], holders);
    // Without an answer, a newer one could be overwritten.
    if (jwt === undefined) throw new RelightError("TIMEOUT", `account ${id} is listed, but no server returned its JWT`);
    return jwt;
  }
}
