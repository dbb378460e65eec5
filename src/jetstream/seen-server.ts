import type { NatsConnection } from "@nats-io/nats-core";

/** What a server tells of itself, and where it was reached. Sites are recognised by this. */
export interface SeenServer {
  /** Random, and new at each start. Empty if it is not known. */
  readonly id: string;
  /** Only names that somebody has given. */
  readonly name?: string | undefined;
  readonly cluster?: string | undefined;
  readonly domain?: string | undefined;
  /** "127.0.0.1:4222". */
  readonly addresses: readonly string[];
  /** The addresses that its cluster announces. */
  readonly peers?: readonly string[] | undefined;
  /** It holds its streams itself, and shares them with no other server. */
  readonly isAlone?: true | undefined;
}

type Greeting = NatsConnection["info"] & { readonly domain?: string; readonly cluster_dynamic?: boolean };

const maxPeers = 9;

/** Undefined while the connection has no server. */
export function seenServer(connection: Pick<NatsConnection, "info" | "getServer">): SeenServer | undefined {
  if (connection.info === undefined) return undefined;
  const { server_id: id, server_name: name, jetstream, domain, ...info } = connection.info as Greeting;
  // A leaf node that is in no cluster gives its own name as that of one.
  const cluster = info.cluster_dynamic || info.cluster === name ? undefined : info.cluster || undefined;
  return {
    id,
    name: name === id ? undefined : name,
    cluster,
    domain: domain || undefined,
    addresses: [normalizeServerAddress(connection.getServer())],
    peers: info.connect_urls?.toSorted().slice(0, maxPeers),
    isAlone: (jetstream && !cluster) || undefined,
  };
}

/** The host and port of a server's URL, in one spelling and without credentials. Pure. */
export function normalizeServerAddress(url: string): string {
  const place = url
    .trim()
    .replace(/^[a-z]+:\/\//i, "")
    .replace(/^.*@/, "")
    .replace(/\/.*/, "")
    .toLowerCase()
    .replace(/^(?:localhost|\[::1\]|::1)(?=:|$)/, "127.0.0.1");
  return /:\d+$/.test(place) ? place : `${place}:4222`;
}

type Servers = readonly SeenServer[];

const somePair = (some: Servers, others: Servers, test: (one: SeenServer, other: SeenServer) => boolean): boolean =>
  some.some((one) => others.some((other) => test(one, other)));

/** Whether both have a server that has not been restarted in between. Pure. */
export const shareProcess = (some: Servers, others: Servers): boolean =>
  somePair(some, others, (one, other) => one.id !== "" && one.id === other.id);

/** Pure. */
export const shareAddress = (some: Servers, others: Servers): boolean =>
  somePair(some, others, ({ addresses }, other) => addresses.some((one) => other.addresses.includes(one)));

/** Whether both know of one server, and so are likely to be one cluster. Pure. */
export const sharePeer = (some: Servers, others: Servers): boolean =>
  somePair(some, others, ({ peers = [] }, other) => peers.some((one) => other.peers?.includes(one)));

/** Whether both were reached at one address, or their clusters announce one. Pure. */
export const sharePlace = (some: Servers, others: Servers): boolean =>
  shareAddress(some, others) || sharePeer(some, others);

/** What the names say. A cluster's name counts before those of its servers. Pure. */
export function compareNames(some: Servers, others: Servers): "same" | "different" | "unknown" {
  const isNamed = ({ name, cluster }: SeenServer): boolean => (cluster ?? name) !== undefined;
  if (!some.some(isNamed) || !others.some(isNamed)) return "unknown";
  const isSame = somePair(some.filter(isNamed), others, (one, other) => {
    if (one.domain && other.domain && one.domain !== other.domain) return false;
    return one.cluster && other.cluster ? one.cluster === other.cluster : !!one.name && one.name === other.name;
  });
  return isSame ? "same" : "different";
}

/** Whether two of these processes cannot belong to one site at one time. Pure. */
export const areRivals = (some: Servers, others: Servers): boolean =>
  somePair(some, others, (one, other) => {
    if (one.id === other.id || one.domain !== other.domain) return false;
    return (one.isAlone && other.isAlone) || (one.name !== undefined && one.name === other.name);
  });

/** "cluster east at 10.0.0.1:4222". Pure. */
export function serversText([first]: Servers): string {
  if (first === undefined) return "an unknown server";
  const { cluster, name, addresses } = first;
  const server = name ? `server ${name}` : "the server";
  const what = cluster && cluster !== name ? `cluster ${cluster}` : server;
  return addresses.length > 0 ? `${what} at ${addresses.at(-1)}` : what;
}
