import { setTimeout as sleep } from "node:timers/promises";
import { type ObserveOptions, observeCluster } from "../../cluster/observe/observe-cluster.ts";
import type { Probe } from "../../cluster/state/cluster-state.ts";
import { isKnown, knownOr } from "../../cluster/state/known.ts";
import { RelightError } from "../../errors.ts";

const timeoutMs = 60_000;

/**
 * Looks until the cluster itself notices that a server is down. The server must not answer, and a meta leader with a
 * quorum must no longer call it current, which takes ten seconds. Throws SERVER_START_FAILED if that does not happen,
 * and CANCELLED.
 */
export async function probeUntilMissed(options: ObserveOptions, server: string, signal: AbortSignal): Promise<Probe> {
  const until = Date.now() + timeoutMs;
  for (;;) {
    const probe = await observeCluster({ ...options, signal });
    if (misses(probe, server)) return probe;
    if (Date.now() > until) {
      throw new RelightError(
        "SERVER_START_FAILED",
        `the cluster did not notice within ${timeoutMs / 1000} s that ${server} is down`,
      );
    }
    await sleep(500, undefined, { signal }).catch(() => {});
  }
}

function misses({ servers, meta }: Probe, server: string): boolean {
  const silent = servers.some(({ name, answers }) => name === server && knownOr(answers, true) === false);
  if (!silent || !isKnown(meta) || meta.leader === null || meta.leader === server) return false;
  const member = knownOr(meta.peers, []).find(({ name }) => name === server);
  const standing = member === undefined ? undefined : knownOr(member.standing, undefined);
  return standing !== undefined && !standing.current;
}
