import { Flag } from "../../hints/flag.ts";
import { countText, formatBytes, shortCommaList } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown } from "../state/known.ts";
import { anyServer, type Candidates, candidates, heldBytes } from "./candidates.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { makeStep, verifications } from "./make-step.ts";
import type { View } from "./view.ts";

interface ReplicaDemand {
  /** The number of new replicas. */
  readonly count: number;
  /** The servers that keep their replicas, and so cannot host a new one. */
  readonly retained?: readonly string[];
  /** The stream works without the new replicas. */
  readonly canRunDegraded?: boolean;
}

/** The streams that need the same kind of new server. */
interface Shortage {
  readonly bytesByStream: Map<string, number>;
  /** Streams that cannot run without the new server. */
  readonly blockedStreams: Set<string>;
  /** Streams without any replica left: servers do not answer a change of their placement. */
  readonly lostStreams: Set<string>;
  /** Servers on which the meta leader may place a replica that does not fit. */
  readonly lowDiskServers: Set<string>;
  /** Why each running server was rejected. */
  readonly refusals: readonly string[];
  /** What the new server must be like. */
  readonly description: string;
  missingServerCount: number;
}

/** Collects the servers that a person has to add, each kind once, and the streams that need them. */
export class MissingServers {
  readonly #view: View;
  readonly #shortages = new Map<string, Shortage>();
  /** Bytes that planned replicas will take, by server. `#plannedHosts` has the servers by stream. */
  readonly #reservedBytes = new Map<string, number>();
  readonly #plannedHosts = new Map<string, readonly string[]>();

  constructor(view: View) {
    this.#view = view;
  }

  /**
   * Reserves disk space for `count` replicas in addition to the retained ones. If too few servers qualify, records the
   * shortage and returns the id of the `add-node` step to wait for.
   *
   * A stream that `canRunDegraded` need not wait if the operator accepts fewer replicas. It still waits if the meta
   * leader could place the replica on a server without enough disk space.
   */
  requireHosts(
    stream: StreamHealth,
    { count, retained = [], canRunDegraded = false }: ReplicaDemand,
  ): readonly string[] {
    // Otherwise the stream would compete for space with its own previous reservation.
    this.#releaseSpace(stream);
    const hosts = candidates(this.#view, stream, retained, this.#reservedBytes);
    const { names: eligibleServers, cramped: lowDiskServers } = hosts;
    if (eligibleServers.length >= count) {
      const mostFreeFirst = eligibleServers.toSorted((a, b) => this.#freeBytes(b) - this.#freeBytes(a));
      this.#reserveSpace(stream, mostFreeFirst.slice(0, count));
      return [];
    }
    const acceptsFewerReplicas = this.#view.request.words.withoutSpare;
    if (canRunDegraded && acceptsFewerReplicas && lowDiskServers.length === 0) return [];

    const shortage = this.#shortageFor(hosts);
    shortage.missingServerCount = Math.max(shortage.missingServerCount, count - eligibleServers.length);
    shortage.bytesByStream.set(stream.key, heldBytes(stream));
    if (stream.kind === "lost" || stream.kind === "unplaced") shortage.lostStreams.add(stream.key);
    if (canRunDegraded) {
      for (const server of lowDiskServers) shortage.lowDiskServers.add(server);
    } else {
      shortage.blockedStreams.add(stream.key);
    }
    return [`add-node:${hosts.needId}`];
  }

  /** Finds or creates the shortage of one kind of server, which `needId` identifies. */
  #shortageFor({ needId, need: description, refusals }: Candidates): Shortage {
    const shortage = this.#shortages.get(needId) ?? {
      bytesByStream: new Map(),
      blockedStreams: new Set(),
      lostStreams: new Set(),
      lowDiskServers: new Set(),
      refusals,
      description,
      missingServerCount: 0,
    };
    this.#shortages.set(needId, shortage);
    return shortage;
  }

  #reserveSpace(stream: StreamHealth, hosts: readonly string[]): void {
    this.#addReservedBytes(hosts, heldBytes(stream));
    this.#plannedHosts.set(stream.key, hosts);
  }

  #releaseSpace(stream: StreamHealth): void {
    this.#addReservedBytes(this.#plannedHosts.get(stream.key) ?? [], -heldBytes(stream));
    this.#plannedHosts.delete(stream.key);
  }

  #addReservedBytes(hosts: readonly string[], bytes: number): void {
    for (const host of hosts) this.#reservedBytes.set(host, (this.#reservedBytes.get(host) ?? 0) + bytes);
  }

  #freeBytes(server: string): number {
    const jetstream = this.#view.servers.get(server)?.seen?.jetstream;
    return (jetstream && isKnown(jetstream) ? jetstream.freeStorage : 0) - (this.#reservedBytes.get(server) ?? 0);
  }

  /** Whether too few living servers can take `count` replicas besides the retained ones. */
  lacksHosts(stream: StreamHealth, { count, retained = [] }: Pick<ReplicaDemand, "count" | "retained">): boolean {
    return candidates(this.#view, stream, retained).names.length < count;
  }

  steps(): readonly PlanStep[] {
    return Array.from(this.#shortages, ([needId, shortage]) => addServersStep(needId, shortage));
  }
}

function addServersStep(needId: string, shortage: Shortage): PlanStep {
  const { bytesByStream, blockedStreams, lowDiskServers, refusals, description, missingServerCount } = shortage;
  const totalBytes = [...bytesByStream.values()].reduce((sum, bytes) => sum + bytes, 0);
  const spaceText = totalBytes > 0 ? ` Required disk space: ${formatBytes(totalBytes)}.` : "";
  const streamKeys = [...bytesByStream.keys()];
  const streamList = shortCommaList(streamKeys);
  const mayFillDisk = lowDiskServers.size > 0;
  const degradable = mayFillDisk ? [] : streamKeys.filter((key) => !blockedStreams.has(key));
  const requirement = description === anyServer ? "" : ` ${description}`;
  const remedy = `Add ${countText(missingServerCount, "server")}${requirement}${alternativesText(shortage, degradable)}`;
  return makeStep({
    kind: "add-node",
    id: needId,
    by: "operator",
    why: `too few servers can host the replicas of ${streamList}. ${remedy}${spaceText}`,
    risk: "adding a server may raise the meta group's quorum, so remove the lost server immediately afterwards",
    blockers: mayFillDisk ? [lowDiskBlocker([...lowDiskServers], streamList)] : [],
    verify: verifications.memberCurrent,
    undo: "drain the new server, then remove it",
    evidence: refusals,
    arguments: { fewerWillDo: degradable.length > 0 },
  });
}

function lowDiskBlocker(servers: readonly string[], streams: string): Blocker {
  const names = servers.join(", ");
  return {
    code: "no-room",
    text: `not enough disk space on ${names} for a replica of ${streams}. The meta leader would place it there anyway`,
    hint: `Add a server with enough disk space, or increase the free storage on ${names} and restart it.`,
  };
}

/** What the operator can do instead of adding servers. `degradable`: streams that can run with fewer replicas. */
function alternativesText(
  { bytesByStream, blockedStreams, lostStreams }: Shortage,
  degradable: readonly string[],
): string {
  if (degradable.length > 0) {
    const scope = blockedStreams.size > 0 ? ` for ${shortCommaList(degradable)}` : "";
    return `, change the stream placement, or accept fewer replicas${scope}.`;
  }
  if (lostStreams.size !== bytesByStream.size) return ", or change the stream placement.";
  return (
    `. To restore elsewhere instead, pass ${Flag.cluster} to choose another cluster or ` +
    `${Flag.dropPlacement} to ignore placement tags.`
  );
}

/** How well Relight knows what was on a server that does not answer any more. */
interface MemoryOfServer {
  /** Relight looked at the server shortly before it fell silent, so it knows what was on it. */
  readonly young: boolean;
  /** For a person. */
  readonly text: string;
}

/** Relight cannot know what was written to a server between its last probe and the server's death. */
export function memoryOfServer(view: View, { name, lastSeen, aliveUntil }: ServerHealth): MemoryOfServer {
  if (lastSeen === null) {
    return {
      young: false,
      text: `Relight has never seen ${name} online, so it relies on each account's stream list to find that server's streams`,
    };
  }
  const gapMs = Math.max(0, Date.parse(aliveUntil) - Date.parse(lastSeen));
  const young = gapMs <= view.request.thresholds.stuckMs;
  const seen = `${name} was last seen at ${lastSeen}`;
  if (young) return { young, text: `${seen}, shortly before it became unreachable` };
  return {
    young,
    text: `${seen}, up to ${spanText(gapMs)} before it became unreachable, so any later writes are unknown`,
  };
}
