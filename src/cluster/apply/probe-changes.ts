import type { PlanStep } from "../plan/cluster-plan.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";

const maxListedStreams = 3;

/**
 * What got worse between two probes: silent servers, a new meta leader, streams without their leader.
 * Pure.
 */
export function whatChanged(before: Probe, now: Probe): readonly string[] {
  const changes: string[] = [];
  if (isKnown(before.sight.system) && !isKnown(now.sight.system)) {
    return ["the servers stopped responding to system account requests"];
  }
  const respondingServers = (probe: Probe): readonly string[] =>
    probe.servers.filter(({ answers }) => answers === true).map(({ name }) => name);
  const stillResponding = new Set(respondingServers(now));
  for (const name of respondingServers(before))
    if (!stillResponding.has(name)) changes.push(`${name} stopped responding`);
  const previousLeader = metaLeaderOf(before);
  const currentLeader = metaLeaderOf(now);
  if (previousLeader !== null && currentLeader !== previousLeader) {
    changes.push(
      currentLeader === null
        ? `the meta group lost its leader (${previousLeader})`
        : `the meta leader changed from ${previousLeader} to ${currentLeader}`,
    );
  }
  for (const name of unheardAccounts(before, now))
    changes.push(`the streams of account ${name} can no longer be listed`);
  const leaderless = lostLeaders(before, now);
  if (leaderless.length > 0) {
    const more = leaderless.length > maxListedStreams ? ` and ${leaderless.length - maxListedStreams} more` : "";
    changes.push(`${leaderless.slice(0, maxListedStreams).join(", ")}${more} became leaderless`);
  }
  return changes;
}

/** Whether the server that a step removes from the cluster answers again. */
export function isBack({ kind, target }: PlanStep, { servers }: Probe): boolean {
  const isRemoval = kind === "peer-remove" && target.stream === null;
  return isRemoval && servers.some(({ name, answers }) => name === target.server && answers === true);
}

/** Accounts that listed their streams before, but no longer do. */
export function unheardAccounts(before: Probe, now: Probe): readonly string[] {
  const listedAccounts = ({ accounts }: Probe): readonly string[] =>
    accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name);
  const stillResponding = new Set(listedAccounts(now));
  return listedAccounts(before).filter((name) => !stillResponding.has(name));
}

const metaLeaderOf = ({ meta }: Probe): string | null => (isKnown(meta) ? meta.leader : null);

/** Streams that had a leader and no longer report one. Deleted streams do not count. */
function lostLeaders(before: Probe, now: Probe): readonly string[] {
  const hadLeader = new Set(streamLeaders(before).flatMap(([key, leader]) => (leader === null ? [] : [key])));
  return streamLeaders(now).flatMap(([key, leader]) => (leader === null && hadLeader.has(key) ? [key] : []));
}

function streamLeaders({ accounts }: Probe): readonly (readonly [key: string, leader: string | null])[] {
  return accounts.flatMap((account) =>
    account.streams.flatMap((stream) => {
      const { name, leader, answer } = stream;
      return answer.kind === "not-found" ? [] : [[streamKey(account.name, name), knownOr(leader, null)] as const];
    }),
  );
}
