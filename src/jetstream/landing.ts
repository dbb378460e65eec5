import { isRelightError } from "../errors.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import { parseServerVersion } from "./server-version.ts";
import { versionRules } from "./version-rules.ts";
import type { Wire } from "./wire/wire.ts";

/** Subjects that a user may use. Without `allow`, all that are not denied. */
export interface SubjectRule {
  readonly allow?: readonly string[] | null;
  readonly deny?: readonly string[] | null;
}

/** A server's answer to `$SYS.REQ.USER.INFO`. */
export interface ToldUser {
  readonly account?: string;
  readonly user?: string;
  /** Missing if the user may do everything in its account. */
  readonly permissions?: {
    readonly publish?: SubjectRule | null;
    readonly subscribe?: SubjectRule | null;
    /** Set if the user may answer the requests that it receives. */
    readonly responses?: object | null;
  };
}

/** Where a server has put a connection. Credentials do not tell, because an auth callout may choose any account. */
export interface Landing {
  /** Undefined without evidence. */
  readonly account: string | undefined;
  /** Set if the server has told the user itself. */
  readonly told?: ToldUser | undefined;
  readonly mayHaveCallout: boolean;
}

export type Asked = Pick<Wire, "info" | "request">;

/** Names the account of a connection that cannot ask for it, or returns undefined. `jwt`: that of its user. */
export type Witness = (connection: Asked, jwt: string | undefined) => Promise<string | undefined>;

export interface LandingSearch {
  readonly timeoutMs: number;
  readonly jwt: string | undefined;
  readonly witness?: Witness | undefined;
}

/** Also true for a version that cannot be read. */
export function mayHaveCallout({ info }: Pick<Asked, "info">): boolean {
  const version = parseServerVersion(info?.version ?? "");
  return !version || versionRules(version).namesUsers;
}

/** Never throws a RelightError: what cannot be found out is left undefined. */
export async function findLanding(connection: Asked, { timeoutMs, jwt, witness }: LandingSearch): Promise<Landing> {
  const isNew = mayHaveCallout(connection);
  const told = isNew ? await askOwnServer<ToldUser>(connection, "$SYS.REQ.USER.INFO", timeoutMs) : undefined;
  const account = told?.account || connection.info?.remote_account;
  if (account) return { account, told, mayHaveCallout: isNew };
  const seen = await witness?.(connection, jwt).catch((error: unknown) => {
    if (!isRelightError(error)) throw error;
    return undefined;
  });
  return {
    account: seen ?? (isNew ? undefined : await accountInStatistics(connection, timeoutMs)),
    mayHaveCallout: isNew,
  };
}

/** Servers before 2.10 name the account only there. */
async function accountInStatistics(connection: Asked, timeoutMs: number): Promise<string | undefined> {
  type Statistics = { readonly account_statz?: readonly { readonly acc?: string }[] };
  const statistics = await askOwnServer<Statistics>(connection, "$SYS.REQ.ACCOUNT.PING.STATZ", timeoutMs);
  return statistics?.account_statz?.[0]?.acc;
}

const maxAsks = 3;

/** Another server may answer first, and one behind a leaf connection may have another name for the account. */
async function askOwnServer<Data>(connection: Asked, subject: string, timeout: number): Promise<Data | undefined> {
  type Answer = { readonly server?: { readonly id?: string }; readonly data?: Data } | null;
  for (let asks = 0; asks < maxAsks; asks++) {
    const reply = await connection.request(subject, "", { timeout }).catch(() => undefined);
    if (reply === undefined) break;
    const answer = jsonIn<Answer>(Buffer.from(reply.data).toString());
    if (answer?.server?.id === connection.info?.server_id) return answer?.data;
  }
  return undefined;
}
