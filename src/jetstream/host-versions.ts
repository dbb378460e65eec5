// A connection's INFO describes one server. A stream may be on another one: a leaf node that is years older than its hub,
// or a cluster member that has not been upgraded yet. This file infers their versions from ordinary API responses.

import type { AccountInfo, StreamInfo } from "./api-types.ts";
import { newestKnown } from "./known-servers.ts";
import { parseServerVersion, type ServerVersion, withPlainArchives } from "./server-version.ts";

/** The evidence about one server. */
export interface HostEvidence {
  readonly version: ServerVersion;
  readonly cluster?: string | undefined;
}

/** Stands for the newest patch, so that settings are not adapted for a bug that the server probably does not have. */
const unknownPatch = 999;

const anyPatchOf = (minor: number): ServerVersion => ({
  major: 2,
  minor,
  patch: unknownPatch,
  text: `2.${minor}.x`,
  alternatives: [{ major: 2, minor, patch: 0, text: `2.${minor}.0` }],
});

/** Parses the `text` of a host's version, as a backup records it. "2.10.x" is a server that showed no patch. Pure. */
export function parseHostVersion(text: string): ServerVersion | undefined {
  const minor = /^2\.(\d+)\.x$/.exec(text)?.[1];
  return minor === undefined ? parseServerVersion(text) : anyPatchOf(Number(minor));
}

/**
 * The version of the server that answered STREAM.INFO. From 2.11 on it is in the metadata, and 2.10 added `ts`. Do not
 * pass an entry of STREAM.LIST, which lacks that metadata on every version. Pure.
 */
export function versionInStreamInfo({ config, ts }: Pick<StreamInfo, "config" | "ts">): ServerVersion {
  return parseServerVersion(config.metadata?.["_nats.ver"] ?? "") ?? anyPatchOf(ts === undefined ? 9 : 10);
}

/** Source: nats-server server/jetstream_versioning.go (`JSApiLevel`), by tag. */
const minorByApiLevel = [10, 11, 12, 12, 14, newestKnown.minor];

/** The minor version of the server that answered INFO. It is the only evidence in a domain without streams. Pure. */
export function versionInAccountInfo({ api }: AccountInfo): ServerVersion {
  const level = (api as { readonly level?: number } | undefined)?.level ?? 0;
  return anyPatchOf(minorByApiLevel[level] ?? newestKnown.minor + 1);
}

/** The oldest of the versions, with the others as its alternatives. Undefined if there is none. Pure. */
export function combineVersions(versions: readonly ServerVersion[]): ServerVersion | undefined {
  const isExact = ({ patch }: ServerVersion): boolean => patch !== unknownPatch;
  // 2.9 and 2.10 have the same API level. Otherwise an exact version stands in for the servers of its minor version.
  const isExplained = (vague: ServerVersion): boolean =>
    versions.some(
      (other) => (isExact(other) && other.minor === vague.minor) || (other.minor === 9 && vague.minor === 10),
    );
  const relevant = versions.filter((version) => isExact(version) || !isExplained(version));
  const [oldest, ...newer] = [...new Map(relevant.map((version) => [version.text, version])).values()].sort(
    (a, b) => a.major - b.major || a.minor - b.minor || a.patch - b.patch,
  );
  if (!oldest || newer.length === 0) return oldest;
  const alternatives = newer.flatMap(({ alternatives: own = [], ...version }) => [version, ...own]);
  return { ...oldest, alternatives: [...(oldest.alternatives ?? []), ...alternatives] };
}

/** Without expiry, an agent would apply the rules of a server that was removed in an upgrade until it restarts. */
const evidenceLifetimeMs = 3_600_000;

/** Collects the versions of the servers behind one JetStream API. */
export class HostVersions {
  readonly #byServer = new Map<string, HostEvidence & { readonly atMs: number }>();
  /** The servers that answered the last survey. Undefined before the first one. */
  #surveyed: ReadonlySet<string> | undefined;
  /** The servers that were seen to hold a replica since then, with their clusters. */
  readonly #replicaHosts = new Map<string, string | undefined>();

  /** From now on, a replica on a server without evidence counts as the worst case. */
  recordSurvey(servers: Iterable<string>, streams: readonly Pick<StreamInfo, "cluster">[]): void {
    this.#surveyed = new Set(servers);
    this.#replicaHosts.clear();
    for (const stream of streams) this.recordReplicas(stream);
  }

  recordReplicas({ cluster }: Pick<StreamInfo, "cluster">): void {
    for (const { name } of cluster?.replicas ?? []) this.#replicaHosts.set(name, cluster?.name);
  }

  /** `server`: its name, or "" for the unnamed server that answers for the account. */
  record(server: string, evidence: HostEvidence, nowMs: number): void {
    const earlier = this.#byServer.get(server)?.version;
    const isLessPrecise = evidence.version.patch === unknownPatch && earlier?.minor === evidence.version.minor;
    this.#byServer.set(server, { ...evidence, version: isLessPrecise ? earlier : evidence.version, atMs: nowMs });
    for (const [name, { atMs }] of this.#byServer) if (nowMs - atMs > evidenceLifetimeMs) this.#byServer.delete(name);
  }

  has(server: string): boolean {
    return this.#byServer.has(server);
  }

  /**
   * The version to plan for. `connected.isHost` is false if the streams are elsewhere. With `cluster`, the servers of
   * other clusters are left out, provided that one of this cluster is known.
   */
  resolve(
    connected: HostEvidence & { readonly name: string; readonly isHost: boolean },
    cluster?: string,
  ): ServerVersion {
    const others = [...this.#byServer].flatMap(([name, host]) =>
      connected.isHost && name === connected.name ? [] : host,
    );
    const hosts = connected.isHost ? [connected, ...others] : others;
    const members = hosts.filter((host) => cluster !== undefined && host.cluster === cluster);
    const versions = (members.length > 0 ? members : hosts).map(({ version }) => version);
    const version = combineVersions(versions) ?? withPlainArchives(connected.version);
    if (!this.#surveyed) return version;
    const isRelevant = (other: string | undefined): boolean => cluster === undefined || other === cluster;
    const surveyedMembers = [...this.#surveyed].filter((name) => isRelevant(this.#byServer.get(name)?.cluster)).length;
    const hasUnknownMembers = [...this.#replicaHosts].some(
      ([name, itsCluster]) => isRelevant(itsCluster) && name !== connected.name && !this.has(name),
    );
    return { ...version, surveyedMembers, ...(hasUnknownMembers && { hasUnknownMembers }) };
  }
}
