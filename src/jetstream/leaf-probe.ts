import type { Msg, ServerInfo } from "@nats-io/nats-core";
import { isRelightError } from "../errors.ts";
import { jsonIn } from "../formats/json/server-json.ts";
import type { Clock } from "../system/clock.ts";
import { gather } from "./accounts/system-requests.ts";
import { statisticsSubject } from "./advisory-subjects.ts";
import { isAllowed } from "./is-allowed.ts";
import type { JetStreamApi } from "./jetstream-api.ts";
import type { ToldUser } from "./landing.ts";

/**
 * What is known about an account's leaf node connections.
 * - `linked`: it has one.
 * - `none`: the servers have counted them, and it has none.
 * - `suspected`: they cannot be counted, and the server is set up for leaf nodes.
 * - `unknown`: they cannot be counted, and nothing points to one.
 */
export type LeafFinding = "linked" | "none" | "suspected" | "unknown";

type Greeting = Partial<ServerInfo> & { readonly domain?: string };

/** One server's response to either request. */
export interface ProbeResponse {
  readonly server?: { readonly id?: string; readonly cluster?: string };
  readonly data?: ToldUser & { readonly account_statz?: readonly { readonly leafnodes?: number }[] };
}

const userInfoSubject = "$SYS.REQ.USER.INFO";
/** The server logs every denied request. */
const deniedPauseMs = 3_600_000;

/**
 * Looks for the leaf node connections of a session's account. Each server counts its own in the account's statistics.
 * A user who may not read those can usually request its user info, and servers behind a link respond to that too.
 */
export class LeafProbe {
  /** How many responses the last probe cost. */
  responseCount = 0;
  readonly #api: JetStreamApi;
  readonly #clock: Clock;
  readonly #deniedAt = new Map<string, number>();
  #canCount = false;

  constructor(api: JetStreamApi, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
  }

  /** Waits `quietMs` for each further response. Undefined if the server did not respond. Never rejects. */
  async probe(quietMs: number): Promise<LeafFinding | undefined> {
    const { connection, prefix } = this.#api;
    const { info } = connection;
    if (!info || connection.isClosed()) return undefined;
    this.responseCount = 0;
    let userInfos: readonly ProbeResponse[] = [];
    let mayCount: boolean | undefined;
    if (!this.#canCount) {
      const isEnough = (responses: readonly ProbeResponse[]): boolean => allowsCounting(info, responses) === true;
      userInfos = await this.#request(userInfoSubject, "", quietMs, isEnough);
      mayCount = allowsCounting(info, userInfos);
      if (mayCount) this.#deniedAt.delete(statisticsSubject);
    }
    if (mayCount !== false) {
      const isEnough = (responses: readonly ProbeResponse[]): boolean =>
        classifyCounts(info, responses) === "linked" || (!info.cluster && hasOwnResponse(info, responses));
      // A server whose only connection of the account is a leaf node counts the account as unused.
      const statistics = await this.#request(statisticsSubject, '{"include_unused":true}', quietMs, isEnough);
      const counted = classifyCounts(info, statistics);
      const isOutage = this.#canCount && !this.#isDenied(statisticsSubject);
      this.#canCount = counted !== undefined || isOutage;
      if (this.#canCount) return counted;
    }
    const isSameServer = connection.info?.server_id === info.server_id;
    return isSameServer ? classifyWithoutCounts(info, prefix, userInfos) : undefined;
  }

  #isDenied(subject: string): boolean {
    return this.#clock.monotonic() - (this.#deniedAt.get(subject) ?? Number.NEGATIVE_INFINITY) < deniedPauseMs;
  }

  async #request(
    subject: string,
    body: string,
    quietMs: number,
    isEnough: (responses: readonly ProbeResponse[]) => boolean,
  ): Promise<readonly ProbeResponse[]> {
    if (this.#isDenied(subject)) return [];
    const { connection, timeoutMs } = this.#api;
    const responses: ProbeResponse[] = [];
    const waitMs = (messages: readonly Msg[]): number => {
      responses.push(jsonIn<ProbeResponse | null>(messages.at(-1)?.string() ?? "") ?? {});
      return isEnough(responses) ? 0 : quietMs;
    };
    await gather({ system: connection, timeoutMs }, subject, waitMs, body).catch((error: unknown) => {
      if (isRelightError(error, "PERMISSION_DENIED")) this.#deniedAt.set(subject, this.#clock.monotonic());
    });
    this.responseCount += responses.length;
    return responses;
  }
}

const ownResponse = (info: Greeting, responses: readonly ProbeResponse[]): ProbeResponse | undefined =>
  responses.find(({ server, data }) => server?.id === info.server_id && data);

const hasOwnResponse = (info: Greeting, responses: readonly ProbeResponse[]): boolean =>
  ownResponse(info, responses) !== undefined;

/** Undefined if the connected server has not told the user's permissions. */
function allowsCounting(info: Greeting, userInfos: readonly ProbeResponse[]): boolean | undefined {
  const user = ownResponse(info, userInfos)?.data;
  return user && isAllowed(statisticsSubject, user.permissions?.publish);
}

/** Undefined unless a server has counted a link, or the connected one has counted none. Pure. */
export function classifyCounts(info: Greeting, statistics: readonly ProbeResponse[]): "linked" | "none" | undefined {
  const hasLink = ({ data }: ProbeResponse): boolean =>
    Array.isArray(data?.account_statz) && data.account_statz.some((account) => Number(account?.leafnodes) > 0);
  if (statistics.some(hasLink)) return "linked";
  return hasOwnResponse(info, statistics) ? "none" : undefined;
}

/**
 * A link's permissions can keep the user info request from crossing it, so silence proves nothing, and a setup that
 * exists only for leaf nodes is enough for a suspicion. Pure.
 */
export function classifyWithoutCounts(
  info: Greeting,
  apiPrefix: string,
  userInfos: readonly ProbeResponse[],
): LeafFinding {
  // In 2.10 all servers of a cluster respond. So do those behind a gateway, which look like leaf nodes.
  const isRemote = ({ server }: ProbeResponse): boolean =>
    server?.id !== undefined && server.id !== info.server_id && (!info.cluster || server.cluster !== info.cluster);
  if (userInfos.some(isRemote)) return "linked";
  const usesDomains = Boolean(info.domain) || apiPrefix !== "$JS.API";
  // A standalone leaf node reports its own name as its cluster.
  const isLeafNode = Boolean(info.cluster) && info.cluster === info.server_name;
  const hasRemoteJetStream = !info.jetstream && !info.cluster;
  return usesDomains || isLeafNode || hasRemoteJetStream ? "suspected" : "unknown";
}
