import type { SequenceRun } from "../cluster/verify/verified-stream.ts";
import type { VerifiedPart } from "../cluster/verify/verify-part.ts";
import type { RaisedAlarm } from "../maintenance/overview/alarm.ts";
import type { ReplicaCheck, ReplicasReport } from "../maintenance/overview/replicas-report.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";

/** What a round does outside itself. */
export interface RoundSteps {
  /** Reads a part of a stream's replicas, and tells how many bytes that took. */
  read(check: ReplicaCheck, range: SequenceRun | undefined, maxBytes: number): Promise<[VerifiedPart, number]>;
  pause(ms: number): Promise<void>;
  /** Gets each change of a stream's entry. */
  note(check: ReplicaCheck): Promise<void>;
  /** RFC 3339. */
  now(): string;
  /** See `ReplicaDamage.typed`. */
  typed(account: string): readonly string[];
}

/** The position is noted after each part of this size. */
const partBytes = 128 * 2 ** 20;
/** Reading creates consumers, which is work for the meta group. So a part counts as at least this much. */
const leastBytes = 2 ** 20;
/** Damage is read again in parts of this size, until one shows it. */
const againBytes = 4 * 2 ** 20;
/** Between two readings of new damage: a leader notices a missing follower after 10 s. */
const confirmMs = 12_000;
/** After a repair, the watch of the cluster has to probe once more. Until then it may hold the old counters for news. */
const repairedMs = 22_000;

/**
 * The entries of the streams that exist now, in the order of their turns: the one that has waited longest is first.
 * A stream at which the budget ended has not had its turn yet. `listed`: the accounts that have named all their streams.
 * `doubted`: the keys of streams that go ahead. Pure.
 */
export function inTurn(
  known: readonly ReplicaCheck[],
  streams: readonly ReplicaCheck[],
  listed: (account: string) => boolean,
  doubted: ReadonlySet<string> = new Set(),
): readonly ReplicaCheck[] {
  const present = new Set(streams.map(keyOf));
  const kept = known.filter((check) => present.has(keyOf(check)) || !listed(check.account));
  const old = new Set(kept.map(keyOf));
  const waitsSince = (check: ReplicaCheck): number =>
    doubted.has(keyOf(check)) ? -1 : Date.parse(check.triedAt ?? "") || 0;
  return [...kept, ...streams.filter((one) => !old.has(keyOf(one)))].sort((a, b) => waitsSince(a) - waitsSince(b));
}

/**
 * The streams that have lost messages since the last run, by their keys. Backups read the leader, so only its replica may
 * have lost them. Pure.
 */
export function doubtedStreams({ ranAt = "" }: ReplicasReport, alarms: readonly RaisedAlarm[]): ReadonlySet<string> {
  const losses = alarms.filter(({ code, since }) => code === "messages-lost" && since > ranAt);
  return new Set(losses.map(({ account, stream }) => `${account}/${stream}`));
}

/** Reads each stream on from its position, until the budget is spent. Throws what the steps throw. */
export async function continueReplicaChecks(
  checks: readonly ReplicaCheck[],
  budget: number,
  steps: RoundSteps,
): Promise<void> {
  let left = budget;
  // The repair of a damaged stream begins with a reading of all of it.
  for (let check of checks.filter(({ damage }) => damage === undefined)) {
    for (let goesOn = true; goesOn;) {
      if (left <= 0) return;
      const [first, bytes] = await steps.read(check, check.left, Math.min(left, partBytes));
      left -= bytes > 0 ? Math.max(bytes, leastBytes) : 0;
      const part = first.kind === "damaged" ? await confirmed(check, first, steps) : first;
      goesOn = part.kind === "whole" && part.left !== undefined;
      check = afterPart(check, part, steps);
      await steps.note(check);
    }
  }
}

/** Only damage that a second reading finds on the same server raises an alarm. */
async function confirmed(
  check: ReplicaCheck,
  suspect: Extract<VerifiedPart, { kind: "damaged" }>,
  steps: RoundSteps,
): Promise<VerifiedPart> {
  await steps.pause(confirmMs);
  const again = await findDamage(check, suspect.range, steps);
  if (again.kind !== "damaged") return again.kind === "whole" ? { ...again, left: suspect.left } : again;
  const servers = suspect.servers.filter((server) => again.servers.includes(server));
  return servers.length > 0 ? suspect : { kind: "unread", reason: "the replicas kept changing during verification" };
}

function afterPart(check: ReplicaCheck, part: VerifiedPart, steps: RoundSteps): ReplicaCheck {
  const now = steps.now();
  if (part.kind === "unread") return { ...check, triedAt: now, notChecked: part.reason };
  const read = { ...check, left: part.left, notChecked: undefined };
  if (part.kind === "whole") return part.left ? read : { ...read, triedAt: now, verifiedAt: now };
  const damage = { servers: part.servers, range: part.range, since: now, typed: steps.typed(check.account) };
  // After the repair, a new pass reads the new replica from its start.
  return { ...read, left: undefined, triedAt: now, damage };
}

/** Reads the known damage again. It ends only when all replicas deliver the same there. Throws what the steps throw. */
export async function readDamageAgain(checks: readonly ReplicaCheck[], steps: RoundSteps): Promise<void> {
  for (const check of checks) {
    const { damage } = check;
    if (damage === undefined) continue;
    const part = await findDamage(check, damage.range, steps);
    if (part.kind === "whole") {
      await steps.pause(repairedMs);
      await steps.note({ ...check, damage: undefined, triedAt: undefined });
    }
    // A replica that was copied from a damaged leader is damaged too, and one of several may have been repaired.
    if (part.kind === "damaged") {
      await steps.note({ ...check, damage: { ...damage, servers: part.servers, typed: steps.typed(check.account) } });
    }
  }
}

async function findDamage(check: ReplicaCheck, range: SequenceRun, steps: RoundSteps): Promise<VerifiedPart> {
  for (let left = range; ;) {
    const [part] = await steps.read(check, left, againBytes);
    if (part.kind !== "whole" || part.left === undefined) return part;
    left = part.left;
  }
}
