import { Flag } from "../../hints/flag.ts";
import { countText, formatBytes, shortCommaList } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown } from "../state/known.ts";
import { anyServer, candidates, heldBytes } from "./candidates.ts";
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
  /** The bytes that each stream holds, by its key. */
  readonly streams: Map<string, number>;
  /** Streams that cannot go on without the new server. */
  readonly waiting: Set<string>;
  /** Streams without any replica left: servers do not answer a change of their placement. */
  readonly lost: Set<string>;
  /** Servers that these streams would fill up. */
  readonly cramped: Set<string>;
  /** Why each running server was rejected. */
  readonly refusals: readonly string[];
  /** What the new server must be like. */
  readonly description: string;
  /** How many servers are missing. */
  servers: number;
}

function crampedBlocker(servers: readonly string[], streams: string): Blocker {
  const names = servers.join(", ");
  return {
    code: "no-room",
    text: `not enough disk space on ${names} for a replica of ${streams}. The meta leader would place it there anyway`,
    hint: `Add a server with enough disk space, or increase the free storage on ${names} and restart it.`,
  };
}

/** What the operator can do instead of adding servers. `degradable`: streams that can run with fewer replicas. */
function alternativesText(
  { streams, waiting, lost }: Pick<Shortage, "streams" | "waiting" | "lost">,
  degradable: readonly string[],
): string {
  if (degradable.length > 0) {
    const scope = waiting.size > 0 ? ` for ${shortCommaList(degradable)}` : "";
    return `, change the stream placement, or accept fewer replicas${scope}.`;
  }
  if (lost.size !== streams.size) return ", or change the stream placement.";
  return (
    `. To restore elsewhere instead, pass ${Flag.cluster} to choose another cluster or ` +
    `${Flag.dropPlacement} to ignore placement tags.`
  );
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
    const { key } = stream;
    // Release the stream's previous reservation, so that it does not compete with itself for space.
    this.#reserve(key, heldBytes(stream), []);
    const { names, cramped, need, needId, refusals } = candidates(this.#view, stream, retained, this.#reservedBytes);
    if (names.length >= count) {
      this.#reserve(
        key,
        heldBytes(stream),
        names.toSorted((a, b) => this.#freeBytes(b) - this.#freeBytes(a)).slice(0, count),
      );
      return [];
    }
    if (canRunDegraded && this.#view.request.words.withoutSpare && cramped.length === 0) return [];
    const shortage = this.#shortages.get(needId) ?? {
      streams: new Map(),
      waiting: new Set(),
      lost: new Set(),
      cramped: new Set(),
      refusals,
      description: need,
      servers: 0,
    };
    shortage.servers = Math.max(shortage.servers, count - names.length);
    shortage.streams.set(key, heldBytes(stream));
    if (!canRunDegraded) shortage.waiting.add(key);
    if (stream.kind === "lost" || stream.kind === "unplaced") shortage.lost.add(key);
    for (const server of canRunDegraded ? cramped : []) shortage.cramped.add(server);
    this.#shortages.set(needId, shortage);
    return [`add-node:${needId}`];
  }

  /** Reserves room on these servers for the stream's replicas, and frees what was reserved for it before. */
  #reserve(key: string, bytes: number, hosts: readonly string[]): void {
    const add = (server: string, more: number): void => {
      this.#reservedBytes.set(server, (this.#reservedBytes.get(server) ?? 0) + more);
    };
    for (const server of this.#plannedHosts.get(key) ?? []) add(server, -bytes);
    for (const server of hosts) add(server, bytes);
    this.#plannedHosts.set(key, hosts);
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
    return [...this.#shortages.entries()].map(
      ([needId, { streams, waiting, lost, cramped, refusals, description, servers }]) => {
        const bytes = [...streams.values()].reduce((sum, streamBytes) => sum + streamBytes, 0);
        const spaceText = bytes > 0 ? ` Required disk space: ${formatBytes(bytes)}.` : "";
        const streamList = shortCommaList([...streams.keys()]);
        const degradable = cramped.size > 0 ? [] : [...streams.keys()].filter((key) => !waiting.has(key));
        const add = `Add ${countText(servers, "server")}${description === anyServer ? "" : ` ${description}`}`;
        const remedy = add + alternativesText({ streams, waiting, lost }, degradable);
        return makeStep({
          kind: "add-node",
          id: needId,
          by: "operator",
          why: `too few servers can host the replicas of ${streamList}. ${remedy}${spaceText}`,
          risk: "adding a server may raise the meta group's quorum, so remove the lost server immediately afterwards",
          blockers: cramped.size === 0 ? [] : [crampedBlocker([...cramped], streamList)],
          verify: verifications.memberCurrent,
          undo: "drain the new server, then remove it",
          evidence: refusals,
          arguments: { fewerWillDo: degradable.length > 0 },
        });
      },
    );
  }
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
