import { clusterStatus, vanishedStreams } from "../../../cluster/diagnose/cluster-status.ts";
import { type ClusterState, streamIn } from "../../../cluster/state/cluster-state.ts";
import { knownOr } from "../../../cluster/state/known.ts";
import { findStream, type Ledger } from "../../../cluster/state/ledger.ts";
import { byLight, type Light } from "../../../cluster/state/status-light.ts";
import type { ClusterPicture, PageState, ReplicaRow } from "../api.ts";

const lights: Readonly<Record<Light, PageState>> = { green: "safe", yellow: "late", red: "wrong", unknown: "late" };

/** The worst come first, so the rest is healthy or like them. */
const maxStreams = 200;

/** The servers, and which stream has replicas where. A dead server cannot tell, so the ledger does. Pure. */
export function clusterPicture(clusterState: ClusterState, ledger: Ledger): ClusterPicture {
  const status = clusterStatus(clusterState, ledger, vanishedStreams(ledger, clusterState));
  const { later } = clusterState;
  const answering = new Set(later.servers.filter(({ answers }) => answers === true).map(({ name }) => name));
  const streams = status.streams.toSorted((a, b) => byLight(a.light, b.light)).slice(0, maxStreams);
  return {
    servers: status.servers.map(({ server, light, reason }) => {
      const version = later.servers.find(({ name }) => name === server)?.version;
      return { name: server, state: lights[light], version: version ? knownOr(version, "") : "", text: reason };
    }),
    streams: streams.map(({ account, stream, light, reason, leader, down, behind }): ReplicaRow => {
      const seen = streamIn(later, account, stream);
      const peers = (seen ? knownOr(seen.peers, []) : []).flatMap(({ name }) => name ?? []);
      const told = [...peers, ...(leader ? [leader] : [])];
      const holders = new Set([
        ...(told.length > 0 ? told : (findStream(ledger, account, stream)?.servers ?? [])),
        ...down,
      ]);
      const roleOf = (server: string): ReplicaRow["replicas"][number]["role"] => {
        if (server === leader) return "leader";
        if (down.includes(server) || !answering.has(server)) return "down";
        return behind.includes(server) ? "behind" : "replica";
      };
      const replicas = [...holders].map((server) => ({ server, role: roleOf(server) }));
      return { name: `${account}/${stream}`, state: lights[light], text: reason, replicas };
    }),
    moreStreams: status.streams.length - streams.length,
  };
}
