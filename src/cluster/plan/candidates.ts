import { groupDigits, nameList } from "../../text/text.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * The servers that could take a new replica of a stream, as the meta leader would choose; and what a server to be added
 * needs.
 */
export interface Candidates {
  readonly names: readonly string[];
  /**
   * Servers without room for what the stream holds. The meta leader does not check that, and may choose one of them.
   */
  readonly cramped: readonly string[];
  /** Why each of the other living servers cannot take it: "n4: missing tag ssd". */
  readonly refusals: readonly string[];
  /** What a server to be added must be like. */
  readonly need: string;
  /** `need` as it appears in step ids. The wording is frozen, because saved plans are matched by their step ids. */
  readonly needId: string;
}

/**
 * Finds the servers that can host a new replica. The meta leader's own rules apply: the same cluster, the placement
 * tags, space for max_bytes, and a distinct value of the unique tag. Relight also rejects non-members, servers that are
 * being drained, and servers that the stream would fill up.
 *
 * `retained`: the servers that keep their replicas. `reserved`: bytes per server that other planned replicas need.
 */
export function candidates(
  view: View,
  stream: StreamHealth,
  retained: readonly string[],
  reserved: ReadonlyMap<string, number> = new Map(),
): Candidates {
  const placement = stream.settings?.placement ?? null;
  const cluster = placement?.cluster || clusterOf(view, stream.group ?? []);
  const tags = placement?.tags ?? [];
  const maxBytes = stream.settings?.storage === "file" ? Math.max(0, stream.settings.maxBytes) : 0;
  const storedBytes = heldBytes(stream);
  const names: string[] = [];
  const cramped: string[] = [];
  const refusals: string[] = [];
  let uniqueTag: string | null = null;
  for (const server of serversOfKind(view, "alive")) {
    const jetstream = server.seen !== null && isKnown(server.seen.jetstream) ? server.seen.jetstream : null;
    uniqueTag ??= jetstream?.uniqueTag ?? null;
    if (retained.includes(server.name)) continue;
    const reason = rejectionReason(view, server, {
      cluster,
      tags,
      maxBytes,
      uniqueTag: jetstream?.uniqueTag ?? null,
      retained,
    });
    if (reason !== null) refusals.push(`${server.name}: ${reason}`);
    else if (hasRoom(server, Math.max(maxBytes, storedBytes), reserved)) names.push(server.name);
    else {
      cramped.push(server.name);
      const free = groupDigits(jetstream?.freeStorage ?? 0);
      const others = (reserved.get(server.name) ?? 0) > 0 ? " in addition to other planned replicas" : "";
      refusals.push(`${server.name}: ${free} bytes free, but the stream requires ${groupDigits(storedBytes)}${others}`);
    }
  }
  const required = { cluster, tags, maxBytes, uniqueTag, retained };
  return { names, cramped, refusals, need: describeNeed(required), needId: formatNeedId(required) };
}

export const anyServer = "any server of the cluster";

/** "in cluster C with tag ssd and 1000 bytes free" */
function describeNeed({ cluster, tags, maxBytes, uniqueTag, retained }: Requirements): string {
  const otherValue = retained.length > 0 ? ` not used by ${retained.join(" or ")}` : "";
  const features = [
    ...(tags.length > 0 ? [`${tags.length === 1 ? "tag" : "tags"} ${tags.join(", ")}`] : []),
    ...(uniqueTag === null ? [] : [`a unique "${uniqueTag}" tag${otherValue}`]),
    ...(maxBytes > 0 ? [`${groupDigits(maxBytes)} bytes free`] : []),
  ];
  const parts = [
    ...(cluster ? [`in cluster ${cluster}`] : []),
    ...(features.length > 0 ? [`with ${nameList(features)}`] : []),
  ];
  return parts.join(" ") || anyServer;
}

function formatNeedId({ cluster, tags, maxBytes, uniqueTag, retained }: Requirements): string {
  const parts = [
    ...(cluster ? [`in cluster ${cluster}`] : []),
    ...(tags.length > 0 ? [`with the tags ${tags.join(", ")}`] : []),
    ...(uniqueTag === null ? [] : [formatUniqueTagId(uniqueTag, retained)]),
    ...(maxBytes > 0 ? [`with ${maxBytes} bytes free`] : []),
  ];
  return parts.join(", ") || anyServer;
}

function formatUniqueTagId(uniqueTag: string, retained: readonly string[]): string {
  if (retained.length === 0) return `with a tag ${uniqueTag}`;
  return `with a value of ${uniqueTag} that ${nameList(retained)} ${retained.length === 1 ? "has" : "have"} not`;
}

/** The bytes that one replica has on disk; 0: not known. */
export function heldBytes({ settings, state, replicas, remembered }: StreamHealth): number {
  if ((settings?.storage ?? remembered?.storage) === "memory") return 0;
  return (state ?? replicas[0]?.state ?? remembered?.counters)?.bytes ?? 0;
}

function hasRoom({ name, seen }: ServerHealth, bytes: number, reserved: ReadonlyMap<string, number>): boolean {
  const jetstream = seen !== null && isKnown(seen.jetstream) ? seen.jetstream : null;
  return jetstream !== null && bytes + (reserved.get(name) ?? 0) <= jetstream.freeStorage;
}

interface Requirements {
  readonly cluster: string | null;
  readonly tags: readonly string[];
  readonly maxBytes: number;
  readonly uniqueTag: string | null;
  readonly retained: readonly string[];
}

function rejectionReason(view: View, server: ServerHealth, required: Requirements): string | null {
  if (!server.member) return "not a member of the meta group";
  if (view.request.words.drain.includes(server.name)) return "being drained";
  const { seen } = server;
  if (seen === null || !isKnown(seen.jetstream)) return "free storage unknown";
  const cluster = knownOr(seen.cluster, null);
  if (required.cluster && cluster !== null && cluster !== required.cluster)
    return `in a different cluster (${cluster})`;
  const tags = knownOr(seen.tags, []).map((tag) => tag.toLowerCase());
  if (tags.includes("!jetstream")) return "excluded by tag !jetstream";
  for (const tag of required.tags.map((placementTag) => placementTag.toLowerCase())) {
    const isExclusion = tag.startsWith("!");
    if (isExclusion && tags.includes(tag.slice(1))) return `excluded by tag ${tag.slice(1)}`;
    if (!isExclusion && !tags.includes(tag)) return `missing tag ${tag}`;
  }
  if (required.maxBytes > seen.jetstream.freeStorage) return `only ${seen.jetstream.freeStorage} bytes free`;
  const { uniqueTag } = required;
  if (uniqueTag !== null) {
    const uniqueValue = tags.find((tag) => tag.startsWith(uniqueTag.toLowerCase()));
    if (uniqueValue === undefined) return `missing unique tag "${uniqueTag}"`;
    const conflictingServer = required.retained.find((name) => tagsOf(view, name).includes(uniqueValue));
    if (conflictingServer !== undefined) return `shares unique tag ${uniqueValue} with ${conflictingServer}`;
  }
  return null;
}

function tagsOf(view: View, server: string): readonly string[] {
  const seen = view.servers.get(server)?.seen;
  const remembered = view.request.ledger.servers.find(({ name }) => name === server)?.tags ?? [];
  return (seen ? knownOr(seen.tags, remembered) : remembered).map((tag) => tag.toLowerCase());
}

/** The cluster of these servers, from the probe or the ledger; null: unknown. */
export function clusterOf(view: View, group: readonly string[]): string | null {
  for (const name of group) {
    const seen = view.servers.get(name)?.seen;
    const cluster = seen ? knownOr(seen.cluster, null) : null;
    if (cluster !== null) return cluster;
  }
  return view.request.ledger.servers.find(({ name }) => group.includes(name))?.cluster ?? null;
}

/** "a server with tag ssd", from the `need` of {@link candidates}. */
export const serverRequirement = (need: string | undefined): string =>
  need === undefined || need === anyServer ? "another server" : `a server ${need}`;
