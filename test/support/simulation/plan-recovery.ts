import { Dice } from "../trials/dice.ts";
import {
  type ConsumerSpec,
  type Election,
  type History,
  isCopy,
  keepsEveryMessage,
  type Setup,
  type Step,
  type StreamSpec,
  serverVersions,
  streamKey,
  type Traffic,
} from "./history.ts";

export const focuses = ["upgrade", "traffic"] as const;
export type Focus = (typeof focuses)[number];

/** Plans a short history of one stream, one accident and its recovery: in a cluster in mid-upgrade, or with traffic. */
export function planRecovery(seed: number, number: number, focus: Focus, topology?: Setup["topology"]): History {
  const dice = new Dice(`simulate ${focus} ${seed} ${number}`);
  const isUpgrade = focus === "upgrade";
  const servers = isUpgrade ? planUpgrade(dice) : planUniformServers(dice, topology);
  const isCluster = servers.topology === "cluster";
  const spec = planStream(dice, servers.topology, focus);
  // The first stream stays in files, as in the long histories.
  const bystander: StreamSpec = { place: "APP", name: "S1", kind: "limits", consumers: [] };
  const streams = spec.isInMemory || spec.place === "LEAF" ? [bystander, spec] : [spec];

  const stream = streamKey(spec);
  const isPlain = spec.kind === "limits";
  const hasGaps = isPlain && dice.chance(spec.isInMemory ? 80 : 25);
  const use = (): Step[] => {
    const steps: Step[] = [{ do: "publish", stream, count: dice.between(12, 20), ...(hasGaps && { hasGaps }) }];
    if (spec.kind === "kv") steps.push({ do: "publish", stream, count: 4, hasGaps: true });
    if (spec.consumers.length > 0 && dice.chance(70))
      steps.push({ do: "work", stream, pick: dice.between(0, 1), count: 4, ...(dice.chance(40) && { postpones: 2 }) });
    return steps;
  };
  // Without an agent, the purge of a queue is no loss.
  const isPurge = (isPlain || spec.kind === "kv") && dice.chance(65);
  const keepsSome = isPurge && isPlain && dice.chance(30);
  const accident: Step = isPurge ? { do: "purge", stream, ...(keepsSome && { keep: 4 }) } : { do: "delete", stream };
  const start: Step = { do: "start-application" };
  // New values of all keys would leave nothing to restore.
  const continues = spec.kind !== "kv" && dice.chance(85);
  // `cluster apply` leaves a purge to `undo`.
  const ways = [
    "alarms",
    "undo",
    "undo",
    "merge",
    ...(isCluster && !isPurge ? (["cluster-apply"] as const) : []),
  ] as const;
  const recovery: Extract<Step, { do: "recover" }> = {
    do: "recover",
    via: dice.pick(ways),
    ...((!isUpgrade || dice.chance(30)) && planTraffic(dice)),
    ...(isCluster && dice.chance(isUpgrade ? 60 : 30) && { election: planElection(dice) }),
  };
  const hasSlowWorkers = !isUpgrade && dice.chance(20);
  const backup: Step = { do: "backup" };
  return {
    origin: `${focus}-${seed}/${number}`,
    setup: { ...servers, policy: { global: { keep_last: 20 }, perStream: {} }, streams },
    steps: [
      start,
      ...use(),
      backup,
      accident,
      ...(continues ? [start, ...use()] : []),
      backup,
      { ...recovery, ...(hasSlowWorkers && { hasSlowWorkers }) },
    ],
  };
}

type ServerSetup = Pick<Setup, "topology" | "versions" | "entry">;

/** One or two servers have the newer version, which is usually the latest. */
function planUpgrade(dice: Dice): ServerSetup {
  const newerIndex = dice.chance(80) ? serverVersions.length - 1 : dice.between(1, serverVersions.length - 2);
  const newer = serverVersions[newerIndex] as string;
  const older = dice.pick(serverVersions.slice(0, newerIndex));
  return { topology: "cluster", versions: [newer, dice.pick([newer, newer, older]), older], entry: dice.pick([0, 2]) };
}

function planUniformServers(dice: Dice, requested: Setup["topology"] | undefined): ServerSetup {
  const usual = dice.pick([...Array<"single">(7).fill("single"), "leaf", "cluster", "cluster"] as const);
  const topology = requested ?? usual;
  return { topology, versions: Array({ single: 1, leaf: 2, cluster: 3 }[topology]).fill(dice.pick(serverVersions)) };
}

function planStream(dice: Dice, topology: Setup["topology"], focus: Focus): StreamSpec {
  const isInMemory = dice.chance(focus === "upgrade" ? 45 : 20);
  // A bucket gets no traffic, and is here for the gaps of its overwritten keys.
  const buckets = focus === "upgrade" && isInMemory ? (["kv"] as const) : [];
  const kind = dice.pick(["limits", "limits", "limits", "workqueue", "interest", ...buckets] as const);
  const consumerCount = { limits: dice.between(1, 2), workqueue: 1, interest: dice.between(1, 2), kv: 0 }[kind];
  const planConsumer = (index: number): ConsumerSpec => ({
    name: `c${index + 1}`,
    policy: kind === "workqueue" ? "all" : dice.pick(["all", "all", "new"] as const),
    ...(dice.chance(20) && { isFiltered: true }),
  });
  return {
    place: topology === "leaf" ? "LEAF" : "APP",
    name: kind === "kv" ? "KV_S2" : "S2",
    kind,
    ...(isInMemory && { isInMemory }),
    ...(topology === "cluster" && dice.chance(isInMemory ? 90 : 60) && { isReplicated: true }),
    consumers: Array.from({ length: consumerCount }, (_, index) => planConsumer(index)),
  };
}

function planTraffic(dice: Dice): Traffic {
  const hasPlainPublishers = dice.chance(75);
  return {
    ...(hasPlainPublishers && { hasPlainPublishers }),
    ...((!hasPlainPublishers || dice.chance(50)) && { hasTraffic: true }),
    ...(dice.chance(60) && { hasWorkers: true }),
  };
}

/** The third server is the one whose version can differ. */
function planElection(dice: Dice): Election {
  const [from, to] = dice.pick([
    [0, 2],
    [0, 2],
    [2, 0],
    [0, 1],
  ] as const);
  return { from, to, phase: dice.pick(["block", "block", "deletion", "transfer"] as const) };
}

/** Gives the steps of a long history the same hazards. It adds no step, and has its own dice, so the rest stays as it is. */
export function withHazards({ origin, setup, steps }: History): History {
  const dice = new Dice(`simulate hazards ${origin}`);
  const slowDice = new Dice(`simulate slow workers ${origin}`);
  const isCluster = setup.topology === "cluster";
  const [hasPostponements, hasElections] = [dice.chance(30), isCluster && dice.chance(60)];
  // An agent or a copy could see a message before its deletion.
  const mayHaveGaps = isCluster && !setup.hasAgent && !setup.streams.some(isCopy);
  const withGaps = setup.streams
    .filter((spec) => mayHaveGaps && spec.isInMemory && spec.kind === "limits" && keepsEveryMessage(spec))
    .map(streamKey);
  const addHazards = (step: Step): Step => {
    if (step.do === "publish" && withGaps.includes(step.stream)) return { ...step, hasGaps: true };
    if (step.do === "work" && hasPostponements && dice.chance(50)) return { ...step, postpones: 2 };
    if (step.do !== "recover" || step.via === "web") return step;
    return {
      ...step,
      ...(step.hasTraffic && planTraffic(dice)),
      ...(step.hasTraffic && step.via !== "partial-merge" && slowDice.chance(25) && { hasSlowWorkers: true }),
      ...(hasElections && dice.chance(50) && { election: planElection(dice) }),
    };
  };
  return { origin, setup, steps: steps.map(addHazards) };
}
