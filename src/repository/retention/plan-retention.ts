import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { newestCover } from "../snapshots/shard-cover.ts";
import type { Hold } from "./holds.ts";
import { type ForgetPolicy, isPerStream, type KeepRules, StreamPolicies } from "./policy.ts";
import { isSamePeriod, selectSnapshots } from "./select-snapshots.ts";

/**
 * Positions in `RetentionFacts.snapshots`, counted from 1. Ranges keep a plan small: a site can have 10,000 streams in
 * each of 4,000 snapshots.
 */
export type Positions = SequenceRanges;

/** The backups of one stream. */
export interface StreamBackups {
  readonly account: string;
  readonly stream: string;
  readonly stored: Positions;
  readonly expired: Positions;
  /**
   * The part of `stored` that rules do not count: repeats of an earlier backup, and the state that a restore has saved.
   * Otherwise an outage would replace the history under `last` with copies of one state.
   */
  readonly uncounted: Positions;
  /** Ids of snapshots. Empty if the stream was released. Two if a restore has saved the stream since its last backup. */
  readonly lastBackups: readonly string[];
  /** Ids of the snapshots with the last backup before each open loss. */
  readonly beforeLosses: readonly string[];
  /** Ids of the snapshots with the newest undamaged backups, if one of the above is damaged. */
  readonly fallbacks: readonly string[];
  /** Ids of the snapshots with the last backup before each expected deletion. A name can have many lifetimes. */
  readonly beforeDeletions: readonly string[];
}

export interface RetentionFacts {
  readonly now: Date;
  /** Oldest first. */
  readonly snapshots: readonly SnapshotName[];
  readonly streams: readonly StreamBackups[];
  /** The holds that are in force. */
  readonly holds: readonly Hold[];
  /** Ids of the snapshots that cannot be read. */
  readonly damaged: ReadonlySet<string>;
  /** The runs that backed up no stream. They age no backup, not even of a stream that is gone. */
  readonly failedRuns: Positions;
  /**
   * Those of them that a release wrote: the previous snapshot without the released data. Under `last` such a snapshot
   * takes the previous one's place, so that the data can be erased at once. It cannot stand for that one's hour or day.
   */
  readonly restatements: Positions;
  /** Ids of the last snapshots of servers that claim the site back. */
  readonly beforeClaims: readonly string[];
  /** For each `momentsMs` of the policy, the ids of the snapshots that the log of that time builds on. */
  readonly followed: ReadonlyMap<number, ReadonlySet<string>>;
}

export interface ForgetDecision {
  readonly snapshot: SnapshotName;
  /** Why the snapshot is kept, at least for some streams. Empty if it is forgotten. */
  readonly reasons: readonly string[];
}

export interface StreamDecision {
  readonly account: string;
  readonly stream: string;
  readonly kept: Positions;
  readonly removed: Positions;
  /** The backups that each reason keeps. With a policy for whole snapshots, other streams' reasons keep the rest. */
  readonly reasons: ReadonlyMap<string, Positions>;
}

export interface RetentionPlan {
  /** In the order of `RetentionFacts.snapshots`. */
  readonly snapshots: readonly ForgetDecision[];
  readonly streams: readonly StreamDecision[];
}

type Reasons = readonly (readonly [reason: string, positions: Positions])[];

/** `rules`: what the operator has asked for. `needs`: what is kept whatever the rules say, the most important last. */
interface Claims {
  readonly rules: Reasons;
  readonly needs: Reasons;
}

/** Decides which backups to keep, and why. See docs/design/retention.md. Pure. */
export function planRetention(facts: RetentionFacts, policy: ForgetPolicy): RetentionPlan {
  const planner = new Planner(facts, policy);
  const wholeSnapshots = planner.claimsOnWholeSnapshots();
  const ownClaims = new Map(facts.streams.map((stream) => [stream, planner.claimsOf(stream)]));
  const claims = withMqttGroups(ownClaims);
  const snapshots = decideSnapshots(facts.snapshots, [planner.claimsOfRules(), wholeSnapshots, ...claims.values()]);
  const keptSnapshots = positionsWhere(snapshots, ({ reasons }) => reasons.length > 0);
  const streams = [...claims].map(([{ account, stream, stored }, own]): StreamDecision => {
    const reasons = mergeReasons([own, wholeSnapshots].flatMap(({ rules, needs }) => within(stored, rules, needs)));
    const kept = isPerStream(policy) ? unionOf([...reasons.values()]) : stored.intersection(keptSnapshots);
    return { account, stream, kept, removed: stored.difference(kept), reasons };
  });
  return { snapshots, streams };
}

class Planner {
  readonly #facts: RetentionFacts;
  readonly #policy: ForgetPolicy;
  readonly #policies: StreamPolicies;
  readonly #positions: ReadonlyMap<string, number>;
  /** A damaged snapshot must not take the place of a good one. */
  readonly #readable: readonly SnapshotName[];
  readonly #selections = new Map<KeepRules, Map<string, Reasons>>();
  readonly #followed: ReadonlyMap<number, Positions>;
  readonly #safetyHolds: ReadonlyMap<string, readonly { readonly snapshot: string }[]>;
  readonly #unnamed: Positions;

  constructor(facts: RetentionFacts, policy: ForgetPolicy) {
    this.#facts = facts;
    this.#policy = policy;
    this.#policies = new StreamPolicies(policy);
    this.#positions = new Map(facts.snapshots.map(({ id }, index) => [id, index + 1]));
    this.#readable = facts.snapshots.filter(({ id }) => !facts.damaged.has(id));
    this.#followed = new Map([...facts.followed].map(([momentsMs, ids]) => [momentsMs, this.#positionsOf(ids)]));
    const heldBackups = facts.holds.flatMap(({ snapshot, streams = [] }) => streams.map((key) => ({ snapshot, key })));
    this.#safetyHolds = Map.groupBy(heldBackups, ({ key }) => key);
    this.#unnamed = positionsWhere(facts.snapshots, ({ id }) => policy.only?.includes(id) === false);
  }

  /**
   * A snapshot that a rule selects stays, even without a backup in it. Rules count periods by snapshots, so otherwise
   * the backups of a stream that is gone would never age.
   */
  claimsOfRules(): Claims {
    if (this.#policy.only) return { rules: [["not named", this.#unnamed]], needs: [] };
    const streams = this.#facts.streams.filter(({ stored }) => stored.count > 0);
    const inUse = new Set([this.#policy, ...streams.flatMap((stream) => this.#policies.rulesOf(stream))]);
    const rules = [...inUse].flatMap((keepRules) => this.#selection(keepRules));
    const followed = isPerStream(this.#policy) ? [] : this.#followedFor(this.#policies.momentsMsIn(this.#policy));
    if (!this.#policy.streams) return { rules, needs: followed };
    const ofNamed = unionOf(streams.filter((stream) => this.#policies.appliesTo(stream)).map(({ stored }) => stored));
    const all = positionsWhere(this.#facts.snapshots, () => true);
    return { rules: [...rules, ["not named", all.difference(ofNamed)]], needs: followed };
  }

  claimsOnWholeSnapshots(): Claims {
    const { holds, damaged, beforeClaims } = this.#facts;
    const held = this.#positionsOf(holds.filter(({ streams }) => !streams).map(({ snapshot }) => snapshot));
    if (this.#policy.only) return { rules: [["held", held]], needs: [] };
    const lastOfShards = newestCover(this.#readable).items.filter(({ shard }) => shard);
    const unreadable = this.#positionsOf(damaged);
    return {
      // Somebody may have a good copy of a damaged snapshot.
      rules: [
        ["damaged", unreadable],
        ["held", held.difference(unreadable)],
      ],
      needs: [
        // Without it, a shard that has no streams would count as one that never ran.
        ["last of a shard", this.#positionsOf(lastOfShards.map(({ id }) => id))],
        ["open claim", this.#positionsOf(beforeClaims)],
      ],
    };
  }

  claimsOf(backups: StreamBackups): Claims {
    const { stored, stream, lastBackups, beforeLosses, fallbacks } = backups;
    const held = this.#positionsOf((this.#safetyHolds.get(keyOf(backups)) ?? []).map(({ snapshot }) => snapshot));
    const selected = this.#selectedBackups(backups);
    // A slow run can repeat an older backup after the last one. `latest` would take its removal for an expired backup.
    const isInLatest = lastBackups.length > 0 && isPerStream(this.#policy);
    const newestId = isInLatest ? this.#facts.snapshots[stored.last - 1]?.id : undefined;
    return {
      rules: within(stored, selected, this.#finalBackups(backups, selected), [["held", held]]),
      needs: within(stored, this.#followedFor(this.#policies.momentsMsOf(backups)), [
        ["last undamaged backup", this.#positionsOf(fallbacks)],
        ["last backup of a stream", this.#positionsOf([...lastBackups, newestId ?? []].flat())],
        [`before a loss of ${stream}`, this.#positionsOf(beforeLosses)],
      ]),
    };
  }

  #selectedBackups(backups: StreamBackups): Reasons {
    if (!this.#policies.appliesTo(backups)) return [["not named", backups.stored]];
    if (this.#policy.only) return [["not named", this.#unnamed]];
    const skipped = backups.expired.union(backups.uncounted.difference(this.#facts.failedRuns));
    return this.#policies.rulesOf(backups).flatMap((rules) => {
      const shared = this.#selection(rules);
      const counted = shared.filter(([reason]) => reason !== "within");
      if (within(skipped, counted).length === 0) return shared;
      // A selected snapshot has no new backup of the stream, so another one of that period takes its place.
      return this.#selection(rules, skipped);
    });
  }

  /** The last snapshot of the day on which a stream was deleted lacks it. So its last backup stands for that period. */
  #finalBackups({ beforeDeletions }: StreamBackups, selected: Reasons): Reasons {
    const { snapshots } = this.#facts;
    return beforeDeletions.flatMap((id) => {
      const position = this.#positions.get(id) as number;
      const { time } = snapshots[position - 1] as SnapshotName;
      return selected.flatMap(([rule, positions]) => {
        const next = snapshots[positions.above(position).first - 1];
        return next && isSamePeriod(rule, time, next.time) ? [[rule, this.#positionsOf([id])] as const] : [];
      });
    });
  }

  /** Most streams share their rules and their skipped snapshots, so selections are cached. */
  #selection(rules: KeepRules, skipped: Positions = new SequenceRanges()): Reasons {
    const cache = this.#selections.get(rules) ?? new Map<string, Reasons>();
    const key = [...skipped].join();
    const selection = cache.get(key) ?? this.#select(rules, skipped);
    this.#selections.set(rules, cache.set(key, selection));
    return selection;
  }

  #select(rules: KeepRules, skipped: Positions): Reasons {
    const { now, snapshots, failedRuns, restatements } = this.#facts;
    const uncounted = skipped.union(failedRuns);
    const isCounted = ({ id }: SnapshotName): boolean => !uncounted.has(this.#positions.get(id) as number);
    const latestFormOf = (id: string): string => {
      let position = this.#positions.get(id) as number;
      while (restatements.has(position + 1) && !skipped.has(position + 1)) position++;
      return (snapshots[position - 1] as SnapshotName).id;
    };
    const pairs = [...selectSnapshots(this.#readable, rules, now, isCounted)].flatMap(([{ id }, reasons]) =>
      reasons.map((reason) => ({ id: reason === "last" ? latestFormOf(id) : id, reason })),
    );
    return [...Map.groupBy(pairs, ({ reason }) => reason)].map(([reason, own]) => [
      reason,
      this.#positionsOf(own.map(({ id }) => id)),
    ]);
  }

  #followedFor(momentsMs: number): Reasons {
    const positions = this.#followed.get(momentsMs);
    return positions ? [["followed moments", positions]] : [];
  }

  #positionsOf(ids: Iterable<string>): Positions {
    const positions = [...new Set(ids)].flatMap((id) => this.#positions.get(id) ?? []).sort((a, b) => a - b);
    return SequenceRanges.from(positions.map((position) => [position, position]));
  }
}

/** Gives each MQTT stream the backups that the others of its account keep. */
function withMqttGroups(claims: ReadonlyMap<StreamBackups, Claims>): ReadonlyMap<StreamBackups, Claims> {
  const result = new Map(claims);
  const mqttClaims = [...claims].filter(([{ stream }]) => isMqttStream(stream));
  const keptBy = ({ rules, needs }: Claims): Positions =>
    unionOf([...rules, ...needs].map(([, positions]) => positions));
  for (const group of Map.groupBy(mqttClaims, ([{ account }]) => account).values()) {
    const keptByAny = unionOf(group.map(([, own]) => keptBy(own)));
    for (const [backups, own] of group) {
      const added = within(backups.stored, [["MQTT state", keptByAny.difference(keptBy(own))]]);
      result.set(backups, { ...own, needs: [...added, ...own.needs] });
    }
  }
  return result;
}

/** The order in which a snapshot's rules are listed, and its needs are preferred. Losses come last. */
const reasonOrder = [
  ...["dated in the future", "last", "hourly", "daily", "weekly", "monthly", "yearly", "within", "not named", "held"],
  ...["damaged", "MQTT state", "followed moments", "last of a shard", "open claim"],
  ...["last undamaged backup", "last backup of a stream"],
];

/** A snapshot lists all rules that keep something in it. If there is none, it lists the most important need. */
function decideSnapshots(snapshots: readonly SnapshotName[], claims: readonly Claims[]): readonly ForgetDecision[] {
  const rank = (reason: string): number => (reasonOrder.includes(reason) ? reasonOrder.indexOf(reason) : Infinity);
  const reasonsBySnapshot = (reasons: Reasons): readonly string[][] => {
    const lists = snapshots.map((): string[] => []);
    for (const [reason, positions] of [...mergeReasons(reasons)].sort(([a], [b]) => rank(a) - rank(b) || 0))
      for (const [first, last] of positions) for (const list of lists.slice(first - 1, last)) list.push(reason);
    return lists;
  };
  const rules = reasonsBySnapshot(claims.flatMap((claim) => claim.rules));
  const needs = reasonsBySnapshot(claims.flatMap((claim) => claim.needs));
  return snapshots.map((snapshot, index) => ({
    snapshot,
    reasons: rules[index]?.length ? rules[index] : (needs[index] ?? []).slice(-1),
  }));
}

/** The reasons that apply to some of these positions, narrowed to them. */
const within = (positions: Positions, ...reasons: readonly Reasons[]): Reasons =>
  reasons
    .flat()
    .map(([reason, selected]) => [reason, selected.intersection(positions)] as const)
    .filter(([, selected]) => selected.count > 0);

function mergeReasons(reasons: Reasons): ReadonlyMap<string, Positions> {
  const merged = new Map<string, Positions>();
  for (const [reason, positions] of reasons) merged.set(reason, merged.get(reason)?.union(positions) ?? positions);
  return merged;
}

const unionOf = (sets: readonly Positions[]): Positions =>
  sets.reduce((all, positions) => all.union(positions), new SequenceRanges());

export const positionsWhere = <Item>(items: readonly Item[], isWanted: (item: Item) => boolean): Positions =>
  SequenceRanges.from(items.flatMap((item, index) => (isWanted(item) ? [[index + 1, index + 1] as const] : [])));
