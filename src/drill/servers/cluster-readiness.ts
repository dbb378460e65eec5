import { systemClock } from "../../system/clock.ts";
import { timeoutSignal } from "../../system/until.ts";
import type { LocalServer } from "./local-server.ts";

interface MetaGroup {
  readonly leader?: string;
  readonly cluster_size?: number;
  readonly replicas?: readonly { readonly name: string; readonly current: boolean; readonly offline?: boolean }[];
}

interface Route {
  readonly remote_name: string;
  /** The subjects that the other server subscribes to. */
  readonly subscriptions_list?: readonly string[];
}

/**
 * Says what keeps a cluster from being ready; undefined when it is. It is ready when every node is healthy, all agree
 * on the meta leader, all are current members for that leader, and system requests reach every node. `missing` members
 * may be down.
 *
 * It asks over HTTP, which needs no account and works without a JetStream leader. Source: nats-server
 * `server/monitor.go` (`JSInfo`, `MetaClusterInfo`, `Routez`).
 */
export async function findClusterProblem(nodes: readonly LocalServer[], missing = 0): Promise<string | undefined> {
  const down = nodes.find(({ running }) => !running);
  if (down) return `${down.name} is not running. ${await down.lastWords()}`;
  const metas = new Map<string, MetaGroup>();
  for (const node of nodes) {
    try {
      const problem = await findNodeProblem(node, nodes);
      if (problem !== undefined) return `${node.name}: ${problem}`;
      metas.set(node.name, (await readMonitor<{ readonly meta_cluster?: MetaGroup }>(node, "jsz")).meta_cluster ?? {});
    } catch (error) {
      return `${node.name}: ${(error as Error).message}`;
    }
  }
  return findMetaProblem(metas, missing);
}

async function findNodeProblem(node: LocalServer, nodes: readonly LocalServer[]): Promise<string | undefined> {
  const health = await readMonitor<{ readonly status: string; readonly error?: string }>(node, "healthz");
  if (health.status !== "ok") return health.error ?? health.status;
  const { routes } = await readMonitor<{ readonly routes?: readonly Route[] }>(node, "routez?subs=1");
  // Since 2.10 the system account has routes of its own, which can connect later than the others.
  const reached = (routes ?? [])
    .filter(({ subscriptions_list }) => subscriptions_list?.includes("$SYS.REQ.SERVER.PING"))
    .map(({ remote_name }) => remote_name);
  const missing = nodes.filter(({ name }) => name !== node.name && !reached.includes(name));
  return missing.length === 0 ? undefined : `no route to ${missing.map(({ name }) => name).join(", ")}`;
}

function findMetaProblem(metas: ReadonlyMap<string, MetaGroup>, missing: number): string | undefined {
  const leaders = new Set([...metas.values()].map(({ leader }) => leader ?? "nobody"));
  if (leaders.size !== 1) return `the servers disagree about the meta leader: ${[...leaders].join(", ")}`;
  const [leader = ""] = leaders;
  // Only the leader knows the state of the replicas.
  const meta = metas.get(leader);
  if (!meta) return `no state received from the meta leader (${leader})`;
  const size = metas.size + missing;
  if (meta.cluster_size !== size) return `the meta group has ${meta.cluster_size} members, expected ${size}`;
  const isCurrent = (name: string): boolean =>
    name === leader || (meta.replicas ?? []).some((one) => one.name === name && one.current && !one.offline);
  const behind = [...metas.keys()].find((name) => !isCurrent(name));
  return behind === undefined ? undefined : `${behind}: ${notCurrent} with the meta leader (reported by ${leader})`;
}

/** Also the words of a node's own health check. */
const notCurrent = "JetStream is not current";

/** A node usually catches up with the meta group within a second. */
const stuckMs = 30_000;

/**
 * Restarts a node that stays behind the meta leader. On 2.10 the leader may never hear a node that has joined, or that
 * was started together with the others. Keep one for all waits of a cluster, because each wait may be short.
 */
export class StuckNodes {
  #stuck: { readonly name: string; readonly restartAt: number; readonly waitMs: number } | undefined;

  /** Takes each answer of `findClusterProblem`. */
  async help(
    nodes: readonly Pick<LocalServer, "name" | "restart">[],
    problem: string | undefined,
    now = systemClock.monotonic(),
  ): Promise<void> {
    if (problem === undefined) this.#stuck = undefined;
    const node = nodes.find(({ name }) => problem?.startsWith(`${name}: ${notCurrent}`));
    if (!node) return;
    const { name } = node;
    if (this.#stuck?.name !== name) this.#stuck = { name, restartAt: now + stuckMs, waitMs: stuckMs };
    if (now < this.#stuck.restartAt) return;
    // A node that is only slow must be able to finish.
    const waitMs = 2 * this.#stuck.waitMs;
    this.#stuck = { name, restartAt: now + waitMs, waitMs };
    await node.restart();
  }
}

/** Reads a monitoring page as JSON, whatever its HTTP status. */
async function readMonitor<Answer>(node: LocalServer, what: string): Promise<Answer> {
  const response = await fetch(`${node.monitorUrl}/${what}`, { signal: timeoutSignal({}, 10_000) });
  return (await response.json()) as Answer;
}
