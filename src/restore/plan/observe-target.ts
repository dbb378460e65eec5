import { isRelightError } from "../../errors.ts";
import { surveyMembers } from "../../jetstream/accounts/survey-versions.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { askEach } from "../../jetstream/read-list.ts";
import type { Session } from "../../jetstream/session.ts";
import { unlimitedAccount } from "./account-limits.ts";
import { subjectAccessOf } from "./plain-publishes.ts";
import type { RestoreTarget } from "./restore-plan.ts";

export interface ObserveTargetOptions {
  /**
   * Ask for the streams one by one. If a stream does not answer, as in a broken cluster, the server's list takes 4 s
   * for each page, and must be requested twice. Default: false.
   */
  readonly oneByOne?: boolean;
}

/** Reads the state of the account to restore to. Throws JETSTREAM_UNAVAILABLE, PERMISSION_DENIED, TIMEOUT. */
export async function observeTarget(
  session: Session,
  { oneByOne = false }: ObserveTargetOptions = {},
): Promise<RestoreTarget> {
  const { api } = session;
  const listing = oneByOne ? askOneByOne(api) : api.streams();
  const [account, { streams, missing }] = await Promise.all([api.accountInfo(), listing]);
  const hosts = await surveyMembers(session, account.domain, streams);
  const clusters = new Set(streams.flatMap(({ cluster }) => cluster?.name ?? []));
  const versionByCluster = new Map(Array.from(clusters, (cluster) => [cluster, api.hostVersionIn(cluster)]));
  return { ...describeTargetServer(api), versionByCluster, hosts, account, streams, missing };
}

/**
 * Like {@link observeTarget}, but assumes an empty, unlimited account if the user may not read it. The server still
 * enforces its limits. Throws JETSTREAM_UNAVAILABLE, TIMEOUT.
 */
export async function observeAllowed(session: Session): Promise<RestoreTarget> {
  try {
    return await observeTarget(session);
  } catch (error) {
    if (!isRelightError(error, "PERMISSION_DENIED")) throw error;
    await surveyMembers(session, undefined, []);
    return { ...describeTargetServer(session.api), account: unlimitedAccount, streams: [], missing: [] };
  }
}

export function describeTargetServer(
  api: JetStreamApi,
): Pick<RestoreTarget, "version" | "clustered" | "maxPayload" | "access"> {
  const { info } = api.connection;
  return {
    version: api.hostVersion,
    clustered: mayBeClustered(api),
    access: subjectAccessOf(api),
    maxPayload: info?.max_payload ?? 1024 * 1024,
  };
}

/** How long a stream may take to answer, in ms. */
const answerMs = 2_000;

async function askOneByOne(api: JetStreamApi): Promise<Pick<RestoreTarget, "streams" | "missing">> {
  const names = (): Promise<string[]> => api.streamNames();
  const readInfo = (name: string): Promise<StreamInfo> =>
    api.request(`STREAM.INFO.${name}`, undefined, { timeoutMs: answerMs });
  const answers = [...(await askEach({ names, one: readInfo }, await names()))];
  return {
    streams: answers.flatMap(([, answer]) => (answer instanceof Error ? [] : [answer])),
    // These streams did not respond, but their names are still taken.
    missing: answers.flatMap(([name, answer]) => (answer instanceof Error ? [name] : [])),
  };
}
