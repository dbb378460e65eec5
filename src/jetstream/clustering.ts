import type { NatsConnection, ServerInfo } from "@nats-io/nats-core";
import { jsonIn } from "../formats/json/server-json.ts";
import { endsWithin } from "../system/ends-within.ts";
import { landingOf } from "./account-guard.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { ApiErrorBody } from "./api-types.ts";
import { isAllowed } from "./is-allowed.ts";

interface Connected {
  readonly info?: Partial<ServerInfo> | undefined;
}

interface Api<Connection> {
  readonly connection: Connection;
  readonly prefix: string;
}

/**
 * Malformed requests about a stream that does not exist. A standalone server first rejects the request, and a cluster
 * first looks for the stream. The second request is for users who may not send the first: the server logs it.
 */
const probes = [
  { subject: "STREAM.MSG.GET._relight_probe", body: "", standaloneCode: ApiErrorCode.badRequest },
  { subject: "STREAM.INFO._relight_probe", body: '{"offset":""}', standaloneCode: ApiErrorCode.invalidJson },
];
/** A cluster without a meta leader does not respond, and must not delay a command for long. */
const maxWaitMs = 1_000;

/** By connection. A verdict is valid for one server process, because only a restart turns clustering on or off. */
const verdicts = new WeakMap<Connected, { readonly serverId: string; readonly isClustered: boolean }>();

/**
 * Whether the connected server is in a cluster, or undefined if that is not known. A cluster name in its INFO proves
 * nothing: a single server can be given one, and a leaf node takes its own name. `no_advertise` hides a real cluster's peers.
 */
export function knownClustering(connection: Connected, info = connection.info): boolean | undefined {
  if (!info?.cluster) return false;
  if (info.connect_urls?.length) return true;
  const verdict = verdicts.get(connection);
  return verdict?.serverId === info.server_id ? verdict?.isClustered : undefined;
}

/** Whether to take the precautions for a cluster. They are skipped only for a server that is known to be standalone. */
export const mayBeClustered = ({ connection }: { readonly connection: Connected }): boolean =>
  knownClustering(connection) !== false;

/** Asks the connected server where its INFO leaves that open, now and after each reconnect. Never rejects. */
export async function watchClustering(api: Api<NatsConnection> & { readonly timeoutMs: number }): Promise<void> {
  if (!api.connection.info?.cluster) return;
  const watch = async (): Promise<void> => {
    for await (const { type } of api.connection.status()) if (type === "reconnect") void learnClustering(api);
  };
  void watch().catch(() => {});
  await learnClustering(api);
}

/** The same once. Call it before a decision that must not race with a reconnect. Never rejects. */
export async function learnClustering(api: Api<NatsConnection> & { readonly timeoutMs: number }): Promise<void> {
  const { connection, prefix, timeoutMs } = api;
  const { info } = connection;
  if (!info?.jetstream || knownClustering(connection) !== undefined) return;
  if (prefix !== "$JS.API" && prefix !== `$JS.${Reflect.get(info, "domain")}.API`) return;
  const permissions = landingOf(connection)?.told?.permissions?.publish;
  const ask = async (): Promise<void> => {
    for (const { subject, body, standaloneCode } of probes) {
      if (!isAllowed(`${prefix}.${subject}`, permissions)) continue;
      const reply = await connection.request(`${prefix}.${subject}`, body, { timeout: timeoutMs }).catch(() => {});
      const code =
        reply && jsonIn<{ error?: ApiErrorBody } | null>(Buffer.from(reply.data).toString())?.error?.err_code;
      if (connection.info?.server_id !== info.server_id) return;
      if (code !== standaloneCode && code !== ApiErrorCode.streamNotFound) continue;
      verdicts.set(connection, { serverId: info.server_id, isClustered: code !== standaloneCode });
      return;
    }
  };
  await endsWithin(ask(), maxWaitMs);
}
