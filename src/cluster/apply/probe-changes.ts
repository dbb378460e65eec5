import type { PlanStep } from "../plan/cluster-plan.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";

/** The most streams that are named. */
const shown = 3;

/**
 * What got worse between two probes, for a person: silent servers, a new meta leader, streams without their leader.
 * Pure.
 */
export function whatChanged(before: Probe, now: Probe): readonly string[] {
  const changes: string[] = [];
  if (isKnown(before.sight.system) && !isKnown(now.sight.system)) {
    return ["the servers stopped responding to system account requests"];
  }
  const answered = (probe: Probe): readonly string[] =>
    probe.servers.filter(({ answers }) => answers === true).map(({ name }) => name);
  const still = new Set(answered(now));
  for (const name of answered(before)) if (!still.has(name)) changes.push(`${name} stopped responding`);
  const led = leaderOf(before);
  const leads = leaderOf(now);
  if (led !== null && leads !== led) {
    changes.push(
      leads === null ? `the meta group lost its leader (${led})` : `the meta leader changed from ${led} to ${leads}`,
    );
  }
  for (const name of unheardAccounts(before, now))
    changes.push(`the streams of account ${name} can no longer be listed`);
  const leaderless = lostLeaders(before, now);
  if (leaderless.length > 0) {
    const more = leaderless.length > shown ? ` and ${leaderless.length - shown} more` : "";
    changes.push(`${leaderless.slice(0, shown).join(", ")}${more} became leaderless`);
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
  const listing = ({ accounts }: Probe): readonly string[] =>
    accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name);
  const still = new Set(listing(now));
  return listing(before).filter((name) => !still.has(name));
}

const leaderOf = ({ meta }: Probe): string | null => (isKnown(meta) ? meta.leader : null);

/** Streams that had a leader and no longer report one. Deleted streams do not count. */
function lostLeaders(before: Probe, now: Probe): readonly string[] {
  const led = new Set(streams(before).flatMap(([key, leader]) => (leader === null ? [] : [key])));
  return streams(now).flatMap(([key, leader]) => (leader === null && led.has(key) ? [key] : []));
}

function streams({ accounts }: Probe): readonly (readonly [key: string, leader: string | null])[] {
  return accounts.flatMap((account) =>
    account.streams.flatMap((stream) => {
      const { name, leader, answer } = stream;
      return answer.kind === "not-found" ? [] : [[streamKey(account.name, name), knownOr(leader, null)] as const];
    }),
  );
}
