import { landingOf } from "./account-guard.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { ToldUser } from "./landing.ts";
import { userName } from "./used-tokens.ts";

/** Identifies a JetStream. A server without a configured name has a new name after each start; its address stays. */
export interface ServerMark {
  readonly cluster?: string | undefined;
  readonly name?: string | undefined;
  /** The id of a server without a name. It is the same at every address, and changes at a restart. */
  readonly id?: string | undefined;
  /** The address that we connected to: "127.0.0.1:4222". */
  readonly address: string;
  /** Prefix of the API's subjects, including the domain: another domain has other streams. */
  readonly api: string;
}

/** The server, account and user of a connection. */
export interface ConnectedAs {
  readonly server: ServerMark;
  /** Undefined if the server does not tell: before 2.10, or without the permission to ask. */
  readonly account?: string | undefined;
  readonly user?: string | undefined;
  /** Whether the user has permissions of its own. One without them may do everything in its account. */
  readonly restricted?: boolean;
}

/** How long to wait for the server to name the user. Without the permission to ask, no answer comes. */
const defaultTimeoutMs = 2_000;

/** Never throws: what cannot be found out is left undefined. */
export async function connectedAs(
  { connection, info, prefix, account: known }: JetStreamApi,
  { timeoutMs = defaultTimeoutMs } = {},
): Promise<ConnectedAs> {
  const { cluster, server_name: name, server_id: id, domain } = (info ?? {}) as ServerWords;
  const server = {
    cluster: cluster || undefined,
    name: name && name !== id ? name : undefined,
    id: name === id ? id : undefined,
    address: connection.getServer(),
    api: domain && prefix === "$JS.API" ? `$JS.${domain}.API` : prefix,
  };
  if (known !== undefined) return { server, account: known, restricted: true };
  const ask = async (): Promise<ToldUser | undefined> => {
    const reply = await connection.request("$SYS.REQ.USER.INFO", "", { timeout: timeoutMs });
    return reply.json<{ data?: ToldUser }>().data;
  };
  const told = landingOf(connection)?.told ?? (await ask().catch(() => undefined));
  if (told === undefined) return { server };
  const { account, user, permissions } = told;
  return { server, account: account || undefined, user: userName(user), restricted: permissions !== undefined };
}

interface ServerWords {
  readonly server_id?: string;
  readonly server_name?: string;
  readonly cluster?: string | undefined;
  readonly domain?: string;
}

/**
 * Whether both are the same server. With forwarded ports one address can lead to many servers, so names count first.
 * Pure.
 */
export function isSameServer(one: ServerMark, other: ServerMark): boolean {
  if (one.api !== other.api) return false;
  if (one.cluster !== undefined || other.cluster !== undefined) return one.cluster === other.cluster;
  if (one.name !== undefined || other.name !== undefined) return one.name === other.name;
  return one.address === other.address || (one.id !== undefined && one.id === other.id);
}

/** The known parts, as in "cluster east, account APP, user ops". Pure. */
export function connectedAsText({ server, account, user }: ConnectedAs): string {
  const where = server.cluster ? `cluster ${server.cluster}` : `server ${server.name ?? server.address}`;
  return [where, ...(account ? [`account ${account}`] : []), ...(user ? [`user ${user}`] : [])].join(", ");
}
