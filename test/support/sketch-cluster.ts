import type {
  ClusterState,
  ObservedAccount,
  ObservedPeer,
  ObservedServer,
  ObservedStream,
  Probe,
} from "../../src/cluster/state/cluster-state.ts";
import type { Known } from "../../src/cluster/state/known.ts";
import { peerIdOf } from "../../src/cluster/state/peer-id.ts";

/**
 * The state of a peer in a sketched group: "+" current, "~" behind, "-" silent for 25 s, "x" offline according to the
 * server.
 */
export type PeerSketch = `${"+" | "~" | "-" | "x"}${string}`;

export function sketchPeer(sketch: PeerSketch): ObservedPeer {
  const name = sketch.slice(1);
  const [mark] = sketch;
  const heard = mark === "+" || mark === "~";
  return {
    name,
    peer: peerIdOf(name),
    standing: {
      current: mark === "+",
      offline: mark === "x",
      activeMs: heard ? 400 : 25_000,
      lag: mark === "~" ? 30 : 0,
    },
  };
}

/** A server that answers ("n1") or does not answer ("!n1"). */
export function sketchServer(sketch: string, changes: Partial<ObservedServer> = {}): ObservedServer {
  const answers = !sketch.startsWith("!");
  const name = sketch.replace("!", "");
  const known = <T>(value: T): Known<T> => (answers ? value : { unseen: "no-answer" });
  return {
    name,
    peer: peerIdOf(name),
    answers,
    lastSeen: answers ? "2026-01-01T00:00:00Z" : null,
    id: known(`ID-${name}`),
    version: known("2.10.27"),
    cluster: known("C"),
    domain: known(null),
    tags: known([]),
    clockSkewMs: known(0),
    jetstream: known({
      enabled: true,
      maxStorage: 1e9,
      maxMemory: 1e8,
      usedStorage: 0,
      reservedStorage: 0,
      freeStorage: 1e9,
      haAssets: 1,
      streams: 1,
      consumers: 0,
      syncIntervalMs: 120_000,
      uniqueTag: null,
      pendingApi: 0,
    }),
    health: known({ ok: true, errors: [] }),
    ...changes,
  };
}

/** A stream of the account APP that answered. The number of replicas is `replicas`, or the number of its peers. */
export function sketchStream(
  name: string,
  { peers = [], leader = null, replicas = peers.length }: StreamSketch = {},
  changes: Partial<ObservedStream> = {},
): ObservedStream {
  return {
    account: "APP",
    name,
    answer: { kind: "answered" },
    config: {
      replicas,
      storage: "file",
      retention: "limits",
      placement: null,
      maxBytes: -1,
      allowDirect: false,
      sealed: false,
      mirror: null,
      sources: [],
    },
    created: "2026-01-01T00:00:00Z",
    raftGroup: replicas > 1 ? `S-${name}` : null,
    leader,
    claimants: leader === null ? [] : [leader],
    peers: peers.map(sketchPeer),
    state: { messages: 10, bytes: 100, firstSeq: 1, lastSeq: 10, deleted: 0 },
    replicas: { unseen: "no-system-credential" },
    desired: null,
    consumers: [],
    ...changes,
  };
}

export interface StreamSketch {
  readonly peers?: readonly PeerSketch[];
  readonly leader?: string | null;
  readonly replicas?: number;
}

/** A sample with one account, APP, made with the credentials of both accounts. */
export function sketchProbe(
  servers: readonly string[],
  streams: readonly ObservedStream[],
  changes: Partial<Probe> = {},
): Probe {
  const account: ObservedAccount = { name: "APP", inventory: "complete", streams };
  const observed = servers.map((server) => sketchServer(server));
  const living = observed.filter(({ answers }) => answers === true);
  return {
    takenAt: "2026-01-01T00:00:00Z",
    tookMs: 100,
    sight: { system: "answers", allServersAnswered: living.length === observed.length, account: "APP", others: [] },
    servers: observed,
    meta: {
      leader: living[0]?.name ?? null,
      whyNoLeader: null,
      claims: living.map(({ name }) => ({ server: name, leader: living[0]?.name ?? null, size: observed.length })),
      size: observed.length,
      quorumNeeded: Math.floor(observed.length / 2) + 1,
      peers: observed.map(({ name, answers }) => sketchPeer(`${answers === true ? "+" : "-"}${name}`)),
      rescue: false,
      pending: { unseen: "not-told" },
    },
    accounts: [account],
    ...changes,
  };
}

export function sketchClusterState(later: Probe, earlier: Probe | null = later): ClusterState {
  return { format: "relight-cluster-picture", formatVersion: 1, earlier, later };
}
