import { RelightError } from "../../errors.ts";
import { inParallel } from "../../in-parallel.ts";
import { isOlderJwt } from "../../jetstream/accounts/account-jwt.ts";
import { readJwt } from "../../jetstream/accounts/read-jwts.ts";
import { answerIn, gather, type SystemLink } from "../../jetstream/accounts/system-requests.ts";

interface Answer<Data> {
  readonly server?: { readonly name?: string };
  readonly data?: Data;
  readonly error?: { readonly description?: string };
}

/** How long the other servers get after one has answered. */
const othersMs = 1_000;

/** The full resolvers of a site, as they were a moment ago. Methods throw PERMISSION_DENIED, CONNECTION_LOST. */
export class Resolvers {
  readonly #link: SystemLink;
  /** The accounts of each server that has a full resolver. */
  readonly #lists: readonly { readonly server: string; readonly ids: ReadonlySet<string> }[];

  private constructor(link: SystemLink, lists: readonly Answer<readonly string[]>[]) {
    this.#link = link;
    this.#lists = lists.map(({ server, data }) => ({ server: server?.name ?? "", ids: new Set(data) }));
  }

  /** `servers`: how many the site has. */
  static async ask(link: SystemLink, servers: number): Promise<Resolvers> {
    const lists = await gather(link, "$SYS.REQ.CLAIMS.LIST", ({ length }) => (length >= servers ? 0 : othersMs));
    return new Resolvers(link, lists.map(answerIn<Answer<readonly string[]>>));
  }

  /** The servers whose resolvers do not have an account. */
  lacking(id: string): readonly string[] {
    return this.#lists.filter(({ ids }) => !ids.has(id)).map(({ server }) => server);
  }

  /** The newest JWT that any server has of each of these accounts. */
  async newest(accounts: readonly string[]): Promise<Map<string, string>> {
    const jwts = new Map<string, string>();
    await inParallel(accounts, 16, async (id) => {
      const jwt = await this.#newest(id);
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
    const wait = ({ length }: readonly unknown[]): number => (length >= this.#lists.length ? 0 : this.#link.timeoutMs);
    const answers = (await gather(this.#link, "$SYS.REQ.CLAIMS.UPDATE", wait, best)).map(answerIn<Answer<unknown>>);
    const refused = answers.find(({ error }) => error);
    if (refused) {
      const text = `server ${refused.server?.name} refuses its JWT: ${refused.error?.description}`;
      throw new RelightError("RESTORE_FAILED", text, {
        hint: "Issue it again with the operator's key, push it, and run this command again.",
      });
    }
    if (answers.length === 0) throw new RelightError("TIMEOUT", "no server has confirmed its JWT");
    return best === jwt;
  }

  async #newest(id: string): Promise<string | undefined> {
    const holders = this.#lists.filter(({ ids }) => ids.has(id)).length;
    if (holders === 0) return undefined;
    const jwt = await readJwt(this.#link, id, [], holders);
    // Without an answer, a newer one could be overwritten.
    if (jwt === undefined)
      throw new RelightError("TIMEOUT", `a server lists the account ${id}, but none gives its JWT`);
    return jwt;
  }
}
