import { ignoring } from "../../errors.ts";
import { clockOf } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { claimsOf, isExpiredJwt, isOlderJwt } from "./account-jwt.ts";
import type { ServerSurvey } from "./survey-server.ts";
import { answerIn, askOne, gather, type SystemLink } from "./system-requests.ts";

export interface AccountJwts {
  /** Every account that a resolver or a server knows. Undefined if none of them gave its JWT. */
  readonly jwts: ReadonlyMap<string, string | undefined>;
  /** Whether a full resolver answered. */
  readonly listsAll: boolean;
  /** See `SiteSurvey`. */
  readonly unlisted?: readonly string[];
}

/** How long the other servers get after one has answered. */
const othersMs = 250;

/** Reads the JWTs of all accounts, in the ways that each kind of resolver has. Throws PERMISSION_DENIED. */
export async function readJwts(link: SystemLink, servers: readonly ServerSurvey[]): Promise<AccountJwts> {
  const [lists, pack] = await Promise.all([
    gather(link, "$SYS.REQ.CLAIMS.LIST", ({ length }) => (length >= servers.length ? 0 : othersMs)),
    gather(link, "$SYS.REQ.CLAIMS.PACK", (parts) => (parts.at(-1)?.data.length === 0 ? 0 : link.timeoutMs)),
  ]);
  const listed = lists.flatMap((list) => answerIn<{ readonly data?: readonly string[] }>(list).data ?? []);
  const ids = [...listed, ...servers.flatMap(({ loaded }) => loaded)].filter((id) => id !== "$G");
  const jwts = new Map<string, string | undefined>(ids.map((id) => [id, undefined]));
  for (const line of pack.flatMap((part) => part.string().split("\n"))) {
    const [id, jwt] = line.split("|");
    if (id && jwt && claimsOf(jwt).sub === id) jwts.set(id, jwt);
  }
  // The pack comes from one server, which may lack accounts that others have.
  const lacking = [...jwts.keys()].filter((id) => jwts.get(id) === undefined);
  await inParallel(lacking, 8, async (id) => {
    const holders = servers.filter(({ loaded }) => loaded.includes(id)).map(({ sender }) => sender.id);
    if (pack.length > 0 && !listed.includes(id) && (await isDeleted(link, id, holders))) jwts.delete(id);
    else jwts.set(id, await readJwt(link, id, holders));
  });
  const isValid = (jwt: string | undefined): boolean => jwt !== undefined && !isExpiredJwt(jwt, clockOf(link).now());
  const unlisted = pack.length > 0 ? lacking.filter((id) => !listed.includes(id) && isValid(jwts.get(id))) : [];
  return { jwts, listsAll: pack.length > 0, unlisted };
}

/**
 * The JWT of one account: the newest that a full resolver has, else that of the first of `serverIds` that has loaded
 * the account. `holders`: how many resolvers have it, if that is known. Throws PERMISSION_DENIED.
 */
export async function readJwt(
  link: SystemLink,
  id: string,
  serverIds: readonly string[],
  holders?: number,
): Promise<string | undefined> {
  const answers = await gather(link, `$SYS.REQ.ACCOUNT.${id}.CLAIMS.LOOKUP`, (so) => {
    const given = so.filter(({ data }) => data.length > 0).length;
    if (holders !== undefined) return given >= holders ? 0 : link.timeoutMs;
    return given > 0 ? 20 : othersMs;
  });
  const found = answers.map((answer) => answer.string()).filter((jwt) => claimsOf(jwt).sub === id);
  if (found.length > 0) return found.reduce((one, other) => (isOlderJwt(one, other) ? other : one));
  for (const server of serverIds) {
    const jwt = (await loadedAccount(link, server, id))?.jwt;
    if (jwt) return jwt;
  }
  return undefined;
}

/** A server keeps a deleted account loaded until it restarts, and marks it as expired although its JWT is not. */
async function isDeleted(link: SystemLink, id: string, serverIds: readonly string[]): Promise<boolean> {
  for (const server of serverIds) {
    const { expired, jwt = "" } = (await loadedAccount(link, server, id)) ?? {};
    if (!expired || isExpiredJwt(jwt, clockOf(link).now())) return false;
  }
  return serverIds.length > 0;
}

interface LoadedAccount {
  readonly jwt?: string;
  readonly expired?: boolean;
}

async function loadedAccount(link: SystemLink, server: string, account: string): Promise<LoadedAccount | undefined> {
  const asking = askOne<{ readonly account_detail?: LoadedAccount }>(link, server, "ACCOUNTZ", { account });
  return (await asking.catch(ignoring("API_ERROR", "TIMEOUT")))?.account_detail;
}
