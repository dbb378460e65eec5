import type { Msg } from "@nats-io/nats-core";
import { ignoring } from "../../errors.ts";
import { jsonIn } from "../../formats/json/server-json.ts";
import { statisticsSubject } from "../advisory-subjects.ts";
import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { parseServerVersion } from "../server-version.ts";
import type { Session } from "../session.ts";
import { type Host, hostsIn } from "./read-hosts.ts";
import { answerIn, gather } from "./system-requests.ts";

const answerMs = 2_000;
/** Running servers answer together. One that is missed counts as unknown, which is safe. */
const nextAnswerMs = 100;
/** The wait for a server that is known to be running. */
const expectedAnswerMs = 1_000;
const usualClusterSize = 3;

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

type Member = NonNullable<Pong["server"]>;

const isHostIn = (domain: string | undefined, server: Member | undefined): server is Member =>
  server?.jetstream === true && (server.domain ?? "") === (domain ?? "");

/**
 * Lets `api.hostVersion` cover every server that may get a replica, and marks it if one stays unknown. Returns the
 * clustered servers that the system account sees. Never throws.
 */
export async function surveyMembers(
  session: Session,
  domain: string | undefined,
  streams: readonly Pick<StreamInfo, "config" | "cluster">[],
): Promise<Host[]> {
  const { api } = session;
  if (api.topology === "standalone") return [];
  const [pongs, members] = await Promise.all([
    pingAsSystem(session),
    pingAsAccount(api, domain, streams),
    surveyLeaderVersions(api, streams),
  ]);
  const servers = pongs.map((pong) => answerIn<Pong>(pong).server);
  const surveyed = [...servers.filter((server) => isHostIn(domain, server)), ...members].flatMap((server) => {
    const version = parseServerVersion(server.ver ?? "");
    if (!version) return [];
    api.recordHost(server.name, { version, cluster: server.cluster });
    return server.name;
  });
  api.recordSurvey(surveyed, streams);
  // The system user may have a URL of its own, which leads to other servers.
  if (!servers.some((server) => server?.id === api.info?.server_id)) return [];
  return hostsIn(pongs).filter((host) => host.isClustered && host.domain === (domain || null));
}

async function pingAsSystem({ borrowSystem }: Session): Promise<readonly Msg[]> {
  await using borrowed = await borrowSystem?.({}).catch(ignoring());
  if (!borrowed) return [];
  const waitMs = (answers: readonly Msg[]): number =>
    answers.length === answerIn<Pong>(answers[0] as Msg).statsz?.active_servers ? 0 : nextAnswerMs;
  const link = { system: borrowed.connection, timeoutMs: answerMs };
  return (await gather(link, "$SYS.REQ.SERVER.PING", waitMs).catch(ignoring())) ?? [];
}

/** Every server answers an ordinary user's request for its account's statistics, and signs the answer with its version. */
async function pingAsAccount(
  api: JetStreamApi,
  domain: string | undefined,
  streams: readonly Pick<StreamInfo, "cluster">[],
): Promise<Member[]> {
  // A leaf node without a domain answers too, although its JetStream is a separate one.
  const clusters = new Set(streams.flatMap(({ cluster }) => cluster?.name ?? []));
  if (api.topology === "cluster" && api.info?.cluster) clusters.add(api.info.cluster);
  const membersIn = (answers: readonly Msg[]): Member[] =>
    answers
      .map(({ data }) => jsonIn<Pong | null>(Buffer.from(data).toString())?.server)
      .filter((server) => isHostIn(domain, server))
      .filter(({ cluster = "" }) => clusters.size === 0 || clusters.has(cluster));
  const replicas = streams.flatMap(({ cluster }) => cluster?.replicas ?? []);
  const running = new Set(replicas.flatMap(({ name, offline }) => (offline ? [] : name)));
  const waitMs = (answers: readonly Msg[]): number => {
    const names = new Set(membersIn(answers).map(({ name }) => name));
    const isTooSmall = api.topology === "cluster" && names.size < usualClusterSize;
    return isTooSmall || !running.isSubsetOf(names) ? expectedAnswerMs : nextAnswerMs;
  };
  const link = { system: api.connection, timeoutMs: expectedAnswerMs };
  const answers = await gather(link, statisticsSubject, waitMs, '{"include_unused":true}').catch(ignoring());
  return membersIn(answers ?? []);
}
