import type { StatszAnswer } from "./server-answers.ts";

/** What the server that Relight is connected to reported at the start of the connection. */
export interface ConnectedServer {
  readonly server_id?: string | undefined;
  readonly server_name?: string | undefined;
  readonly cluster?: string | undefined;
  readonly domain?: string | undefined;
  readonly jetstream?: boolean | undefined;
}

export interface ServersHere {
  /** The servers that belong to this connection's JetStream. */
  readonly here: readonly StatszAnswer[];
  /** Names of standalone servers in the same domain. They may answer requests of an account instead of the cluster. */
  readonly alone: readonly string[];
}

/**
 * Picks the servers that belong to this connection's JetStream. Leaf nodes also respond on the system account, but may
 * be standalone or have another domain, with its own meta group.
 *
 * The domain comes from the first of these that exists:
 * 1. The connected server, if it runs JetStream.
 * 2. A clustered JetStream server in its cluster or behind its gateways.
 * 3. The JetStream that serves the account (`askDomain`).
 */
export async function serversHere(
  answers: readonly StatszAnswer[],
  connected: ConnectedServer,
  askDomain: () => Promise<string | undefined>,
): Promise<ServersHere> {
  const connectedAnswer = answers.find(({ server }) => server.id === connected.server_id);
  if (connectedAnswer && isAlone(connectedAnswer)) return { here: [connectedAnswer], alone: [] };

  // The connected server's cluster, and those behind its gateways.
  const clusters = new Set(connected.cluster === undefined ? [] : [connected.cluster]);
  for (const { server, statsz } of answers) {
    if (server.cluster !== connected.cluster) continue;
    for (const { name } of statsz?.gateways ?? []) clusters.add(name);
  }
  const nearbyMember = answers.find(
    (answer) => hasJetStream(answer) && !isAlone(answer) && clusters.has(answer.server.cluster ?? ""),
  );
  const jetStreamServer = connected.jetstream ? connected : nearbyMember?.server;
  const domain = jetStreamServer ? jetStreamServer.domain : await askDomain();

  // Keep the domain's clustered servers, and servers without JetStream that share a cluster with them.
  const inDomain = answers.filter((answer) => hasJetStream(answer) && (answer.server.domain ?? "") === (domain ?? ""));
  const members = inDomain.filter((answer) => !isAlone(answer));
  for (const { server } of members) clusters.add(server.cluster ?? "");
  const here = answers.filter((answer) => {
    return members.includes(answer) || (!hasJetStream(answer) && clusters.has(answer.server.cluster ?? ""));
  });
  return { here, alone: inDomain.filter(isAlone).map(({ server }) => server.name) };
}

const hasJetStream = ({ server }: StatszAnswer): boolean => server.jetstream !== false;

/** Whether the server runs JetStream without a meta group. False if its JetStream was switched off. */
export const isAlone = ({ statsz }: StatszAnswer): boolean =>
  Boolean(statsz?.jetstream?.config) && !statsz?.jetstream?.meta;
