import type { Msg } from "@nats-io/nats-core";
import { ignoring } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import { until } from "../../system/until.ts";
import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { parseServerVersion } from "../server-version.ts";
import type { Session } from "../session.ts";
import { timings } from "../timings.ts";
import { type Host, hostsIn } from "./read-hosts.ts";
import { answerIn, gather } from "./system-requests.ts";

const answerMs = 2_000;
/** Running servers answer together. One that is missed costs only a second transfer, so it is not worth a long wait. */
const nextAnswerMs = 100;

/**
 * Lets `api.hostVersion` cover the leaders of listed streams, whose versions a list does not show. It costs one request
 * for each server that is still unknown. Never throws.
 */
export async function surveyLeaderVersions(
  api: JetStreamApi,
  streams: readonly Pick<StreamInfo, "config" | "cluster">[],
): Promise<void> {
  if (api.topology === "standalone") return;
  const streamByLeader = new Map(streams.map(({ cluster, config }) => [cluster?.leader ?? "", config.name]));
  const unknown = [...streamByLeader].filter(([leader]) => leader !== api.info?.server_name && !api.knowsHost(leader));
  const ask = (stream: string): Promise<unknown> =>
    api.request(`STREAM.INFO.${stream}`, undefined, { timeoutMs: answerMs }).catch(ignoring());
  await Promise.all(unknown.map(([, stream]) => ask(stream)));
}

/**
 * Lets `api.hostVersion` cover the followers of a stream that no client uses yet. Only a leader shows its version, so
 * each unknown follower is asked to lead. One that cannot stays unknown. Throws CANCELLED.
 */
export async function surveyFollowerVersions(context: Context, api: JetStreamApi, stream: StreamInfo): Promise<void> {
  const { name } = stream.config;
  const askLeader = async (): Promise<string | undefined> => {
    const asked = api.request<StreamInfo>(`STREAM.INFO.${name}`, undefined, { timeoutMs: answerMs });
    return (await asked.catch(ignoring()))?.cluster?.leader;
  };
  for (const { name: follower, offline } of stream.cluster?.replicas ?? []) {
    if (offline || follower === api.info?.server_name || api.knowsHost(follower)) continue;
    const placement = { preferred: follower };
    const response = await api.request(`STREAM.LEADER.STEPDOWN.${name}`, { placement }).catch(ignoring());
    if (response) await until(context, timings.stepDown, askLeader, (leader) => leader === follower);
    await until(context, timings.election, askLeader);
  }
}

interface Pong {
  readonly server?: {
    readonly id: string;
    readonly name: string;
    readonly ver: string;
    readonly cluster?: string;
    readonly domain?: string;
    readonly jetstream?: boolean;
  };
  readonly statsz?: { readonly active_servers?: number };
}

/**
 * Adds the servers of a domain that lead no stream, which only the system account can see. Returns the clustered ones
 * that responded. Never throws.
 */
export async function surveyDomain({ api, borrowSystem }: Session, domain: string | undefined): Promise<Host[]> {
  if (api.topology === "standalone") return [];
  await using borrowed = await borrowSystem?.({}).catch(ignoring());
  if (!borrowed) return [];
  const waitMs = (answers: readonly Msg[]): number =>
    answers.length === answerIn<Pong>(answers[0] as Msg).statsz?.active_servers ? 0 : nextAnswerMs;
  const link = { system: borrowed.connection, timeoutMs: answerMs };
  const answers = (await gather(link, "$SYS.REQ.SERVER.PING", waitMs).catch(ignoring())) ?? [];
  for (const { server } of answers.map(answerIn<Pong>)) {
    const version = parseServerVersion(server?.ver ?? "");
    if (version && server?.jetstream && (server.domain ?? "") === (domain ?? ""))
      api.recordHost(server.name, { version, cluster: server.cluster });
  }
  // The system user may have a URL of its own, which leads to other servers.
  if (!answers.some((answer) => answerIn<Pong>(answer).server?.id === api.info?.server_id)) return [];
  return hostsIn(answers).filter((host) => host.isClustered && host.domain === (domain || null));
}
