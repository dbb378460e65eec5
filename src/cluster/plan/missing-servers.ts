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

interface Need {
  /** The bytes that each stream holds, by its key. */
  readonly streams: Map<string, number>;
  /** Streams that cannot go on without the new server. */
  readonly waiting: Set<string>;
  /** Streams without any replica left: servers do not answer a change of their placement. */
  readonly lost: Set<string>;
  /** Servers that these streams would fill up. */
  readonly cramped: Set<string>;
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

/** Collects the servers that a person has to add, each kind once, and the streams that need them. */
export class MissingServers {
  readonly #view: View;
  readonly #needs = new Map<string, Need>();
  /** Bytes that planned replicas will take, by server. `#places` has the servers by stream. */
  readonly #promised = new Map<string, number>();
  readonly #places = new Map<string, readonly string[]>();

  constructor(view: View) {
    this.#view = view;
  }

  /**
   * Ids of the steps that have to come before the stream can have `count` replicas besides the retained ones; empty: it
   * can have them now. If the stream goes on without them (`goesOn`), the operator may have accepted that, but never
   * that a server is filled up.
   */
  before(stream: StreamHealth, retained: readonly string[], count: number, goesOn: boolean): readonly string[] {
    const { key } = stream;
    this.#promise(key, heldBytes(stream), []);
    const { names, cramped, need, needId, refusals } = candidates(this.#view, stream, retained, this.#promised);
    if (names.length >= count) {
      this.#promise(key, heldBytes(stream), names.toSorted((a, b) => this.#free(b) - this.#free(a)).slice(0, count));
      return [];
    }
    if (goesOn && this.#view.request.words.withoutSpare && cramped.length === 0) return [];
    const known = this.#needs.get(needId) ?? {
      streams: new Map(),
      waiting: new Set(),
      lost: new Set(),
      cramped: new Set(),
      refusals,
      description: need,
      servers: 0,
    };
    known.servers = Math.max(known.servers, count - names.length);
    known.streams.set(key, heldBytes(stream));
    if (!goesOn) known.waiting.add(key);
    if (stream.kind === "lost" || stream.kind === "unplaced") known.lost.add(key);
    for (const server of goesOn ? cramped : []) known.cramped.add(server);
    this.#needs.set(needId, known);
    return [`add-node:${needId}`];
  }

  /** Reserves room on these servers for the stream's replicas, and frees what was reserved for it before. */
  #promise(key: string, bytes: number, places: readonly string[]): void {
    const add = (server: string, more: number): void => {
      this.#promised.set(server, (this.#promised.get(server) ?? 0) + more);
    };
    for (const server of this.#places.get(key) ?? []) add(server, -bytes);
    for (const server of places) add(server, bytes);
    this.#places.set(key, places);
  }

  #free(server: string): number {
    const jetstream = this.#view.servers.get(server)?.seen?.jetstream;
    return (jetstream && isKnown(jetstream) ? jetstream.freeStorage : 0) - (this.#promised.get(server) ?? 0);
  }

  /** Whether too few living servers can take `count` replicas besides the retained ones. */
  lacks(stream: StreamHealth, retained: readonly string[], count: number): boolean {
    return candidates(this.#view, stream, retained).names.length < count;
  }

  steps(): readonly PlanStep[] {
    return [...this.#needs.entries()].map(
      ([needId, { streams, waiting, lost, cramped, refusals, description, servers }]) => {
        const bytes = [...streams.values()].reduce((sum, one) => sum + one, 0);
        const room = bytes > 0 ? ` Required disk space: ${formatBytes(bytes)}.` : "";
        const named = shortCommaList([...streams.keys()]);
        const goOn = cramped.size > 0 ? [] : [...streams.keys()].filter((key) => !waiting.has(key));
        const add = `Add ${countText(servers, "server")}${description === anyServer ? "" : ` ${description}`}`;
        const accept =
          goOn.length === 0
            ? lost.size === streams.size
              ? `${add}. To restore elsewhere instead, pass ${Flag.cluster} to choose another cluster or ` +
                `${Flag.dropPlacement} to ignore placement tags.`
              : `${add}, or change the stream placement.`
            : `${add}, change the stream placement, or accept fewer ` +
              `replicas${waiting.size > 0 ? ` for ${shortCommaList(goOn)}` : ""}.`;
        return makeStep({
          kind: "add-node",
          id: needId,
          by: "operator",
          why: `too few servers can host the replicas of ${named}. ${accept}${room}`,
          risk: "adding a server may raise the meta group's quorum, so remove the lost server immediately afterwards",
          blockers: cramped.size === 0 ? [] : [crampedBlocker([...cramped], named)],
          verify: verifications.memberCurrent,
          undo: "drain the new server, then remove it",
          evidence: refusals,
          arguments: { fewerWillDo: goOn.length > 0 },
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
