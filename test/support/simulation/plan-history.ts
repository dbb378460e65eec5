import { Dice } from "../trials/dice.ts";
import {
  type ConsumerSpec,
  expiresQuickly,
  type History,
  isBucket,
  isCopy,
  isQueue,
  keepsEveryMessage,
  type Place,
  type Policy,
  type Rules,
  type Setup,
  type Step,
  type StreamSpec,
  serverVersions,
  shortMaxAgeSeconds,
  streamKey,
} from "./history.ts";
import { withHazards } from "./plan-recovery.ts";
import { planSeries } from "./plan-series.ts";

export interface PlanOptions {
  readonly topology?: Setup["topology"] | undefined;
  readonly hasAgent?: boolean | undefined;
  /** Plans no accident. */
  readonly isRoutine?: boolean | undefined;
  /** Plans no traffic or election during commands, no postponed jobs and no deleted messages. */
  readonly isQuiet?: boolean | undefined;
  /** Plans a long series of accidents on one stream, and no routine events around it. */
  readonly isSeriesOnly?: boolean | undefined;
  /** Plans about twenty steps around the small accidents and trims, and no series or overlap. */
  readonly isShort?: boolean | undefined;
}

/**
 * Plans a history by swarm testing: each seed first turns off a random half of the features and kinds of step. The rest
 * then occur often enough to meet, which they would rarely do if every history had everything.
 */
export function planHistory(seed: number, number: number, options: PlanOptions = {}): History {
  const dice = new Dice(`simulate ${seed} ${number}`);
  const setup = planSetup(dice, options);
  const steps = planSteps(dice, setup, options);
  const findingDice = new Dice(`findings ${seed} ${number}`);
  if (options.isShort) return withFindings(findingDice, { origin: `short-${seed}/${number}`, setup, steps }, options);
  const isQuiet = options.isQuiet || options.isRoutine;
  const played = isQuiet ? steps : withTraffic(dice, setup, steps);
  const slowed = withSlowConsumers(dice, setup, played);
  const paired = options.isRoutine ? slowed : withBucketPair(dice, setup, slowed);
  const isRepeated = swarmFeature(dice);
  const repeat = (step: Step): Step => (step.do === "recover" && isRepeated() ? { ...step, isRepeated: true } : step);
  const repeated = paired.map(repeat);
  const hasSeries = options.isSeriesOnly || (!options.isRoutine && dice.chance(35));
  const series = hasSeries ? planSeries(dice, setup, { isLong: options.isSeriesOnly }) : [];
  const history = {
    origin: `${seed}/${number}`,
    setup,
    steps: series.length > 0 ? withInserted(dice, repeated, series) : repeated,
  };
  const planned = isQuiet ? history : withHazards(history);
  // Dice of their own keep the other steps of a seed as they are.
  const incidentDice = new Dice(`incidents ${seed} ${number}`);
  const overlapped = incidentDice.chance(30) ? withOverlap(incidentDice, planned, options) : planned;
  const isRepeatedSoon = !options.isRoutine && incidentDice.chance(25);
  const withIncident = isRepeatedSoon ? withRepeatedAccident(incidentDice, overlapped) : overlapped;
  return withLowerMaxPayload(withFindings(findingDice, withIncident, options));
}

/** Only the final audit follows these steps, because nobody can publish a large message after them. */
function withLowerMaxPayload(history: History): History {
  const { setup, steps } = history;
  const large = setup.streams.filter((spec) => spec.isLarge);
  const [stream] = large;
  // A memory stream may have to be restored by publishing its messages.
  const isPossible = setup.topology === "single" && large.every((spec) => !spec.isInMemory && !spec.isTenant);
  if (!stream || !isPossible || steps.length > 90) return history;
  const lower: Step = { do: "lower-max-payload", stream: streamKey(stream) };
  return { ...history, steps: steps.toSpliced(-1, 0, { do: "start-application" }, lower, { do: "backup" }) };
}

/** Adds trims, and one or two accidents that are too small for a loss, each with the backup that must report it. */
function withFindings(dice: Dice, { origin, setup, steps }: History, { isRoutine }: PlanOptions): History {
  const plain = setup.streams.filter((spec) => spec.kind === "limits" && !spec.isLarge && !spec.isTenant);
  const backup: Step = { do: "backup" };
  const pick = (): number => dice.between(0, 11);
  const use = (stream: string, count: number): Step[] => [
    { do: "publish", stream, count: dice.between(20, 30) },
    ...[0, 1].map((consumer): Step => ({ do: "work", stream, pick: consumer, count })),
  ];
  const planTrim = (): Step[] => {
    const stream = streamKey(dice.pick(plain));
    const [publish, ...work] = use(stream, 500);
    // The backup often sees the messages before the workers have finished them.
    const lead = dice.chance(50) ? [publish as Step, backup, ...work] : [publish as Step, ...work, backup];
    return [...lead, { do: "trim", stream, isPrefix: dice.chance(50) }, backup];
  };
  const planAccident = (): Step[] => {
    const spec = dice.pick([...plain, ...setup.streams.filter(isQueue)]);
    const stream = streamKey(spec);
    const ofConsumers =
      spec.consumers.length > 0 && !isQueue(spec) ? (["recreate-consumer", "narrow-filter"] as const) : [];
    const action = dice.pick(["remove-one", isQueue(spec) ? "purge" : "lower-limit", ...ofConsumers] as const);
    const accident: Step =
      action === "purge" || action === "lower-limit" ? { do: action, stream } : { do: action, stream, pick: pick() };
    const traffic = dice.chance(50) && action !== "lower-limit" ? use(stream, dice.pick([3, 500])) : [];
    const remedy: Step = action === "purge" ? { do: "recover", via: "alarms" } : { do: "follow-warnings" };
    const unsaved: Step[] = action === "remove-one" && dice.chance(30) ? [{ do: "publish", stream, count: 12 }] : [];
    return [...use(stream, 3), backup, ...unsaved, accident, ...traffic, backup, ...(dice.chance(75) ? [remedy] : [])];
  };
  let planned = steps;
  if (plain.length > 0 && dice.chance(isRoutine ? 100 : 30)) planned = withInserted(dice, planned, planTrim());
  for (const percent of isRoutine || plain.length === 0 ? [] : [70, 25])
    if (dice.chance(percent)) planned = withInserted(dice, planned, planAccident());
  return { origin, setup: { ...setup, listsAccidents: true }, steps: planned };
}

/** Lets a slow backup overlap another one. Usually an accident comes between their readings of one stream. */
function withOverlap(dice: Dice, history: History, { isRoutine }: PlanOptions): History {
  const stream = streamKey(dice.pick(history.setup.streams.filter((spec) => !isCopy(spec))));
  const publish = (): Step => ({ do: "publish", stream, count: dice.between(5, 30) });
  const backup: Step = dice.chance(30) ? { do: "backup", stream } : { do: "backup" };
  const accident = (percent: number): Step[] => {
    if (isRoutine || !dice.chance(percent)) return [];
    const sequel = dice.chance(75) ? [{ do: "start-application" } as const, publish()] : [];
    return [{ do: dice.pick(["purge", "delete"] as const), stream }, ...sequel];
  };
  const waitsBefore = dice.pick(["reading", "commit"] as const);
  const slow: Step = { do: "start-slow-backup", waitsBefore };
  const overlap =
    waitsBefore === "reading" ? [slow, publish(), backup, ...accident(80)] : [publish(), slow, ...accident(80), backup];
  const recovery: Step[] = isRoutine ? [] : [{ do: "recover", via: dice.pick(["alarms", "undo", "merge"] as const) }];
  const start: Step = { do: "start-application" };
  const steps: Step[] = [...accident(30), start, ...overlap, { do: "end-slow-backup" }, { do: "backup" }, ...recovery];
  return { ...history, steps: withInserted(dice, history.steps, steps) };
}

/** It follows the first backup, because it does nothing while another loss is open. */
function withRepeatedAccident(dice: Dice, history: History): History {
  const { setup, steps } = history;
  const candidates = setup.streams.filter(
    (spec) => spec.kind === "kv" || (spec.kind === "limits" && keepsEveryMessage(spec)),
  );
  if (candidates.length === 0 || steps.length >= 100) return history;
  const buckets = candidates.filter(isBucket);
  const step: Step = {
    do: "repeat-accident",
    stream: streamKey(dice.pick(buckets.length > 0 ? buckets : candidates)),
    accident: dice.pick(["purge", "delete"] as const),
    middle: dice.pick(["at-once", "after-writes"] as const),
    ...(dice.chance(50) && { isWrittenAgain: true }),
    via: dice.pick(["undo", "merge"] as const),
  };
  return { ...history, steps: steps.toSpliced(steps.findIndex(({ do: action }) => action === "backup") + 1, 0, step) };
}

/** Inserts steps after a backup, unless the history would get too long. */
function withInserted(dice: Dice, steps: readonly Step[], inserted: readonly Step[]): readonly Step[] {
  const afterBackups = steps.flatMap((step, index) => (step.do === "backup" ? index + 1 : []));
  // The last backup belongs to the history's final recovery and audit, unless a pipeline has replaced that one.
  const position = dice.pick(afterBackups.slice(0, Math.max(1, afterBackups.length - 1)));
  return steps.length + inserted.length > 100 ? steps : steps.toSpliced(position, 0, ...inserted);
}

/** Lets two accidents hit one bucket before a recovery, which independent draws rarely do. */
function withBucketPair(dice: Dice, { streams }: Setup, steps: readonly Step[]): readonly Step[] {
  const buckets = streams.filter(isBucket);
  if (buckets.length === 0) return steps;
  const stream = streamKey(dice.pick(buckets));
  const refill: Step[] = [{ do: "start-application" }, { do: "publish", stream, count: 15 }, { do: "backup" }];
  const accident = (): Step[] => [
    { do: dice.pick(["purge", "delete", "delete-keys"] as const), stream },
    ...(dice.chance(50) ? [{ do: "start-application" } as const] : []),
    ...(dice.chance(60) ? [{ do: "backup" } as const] : []),
  ];
  const recovery: Step = { do: "recover", via: dice.pick(["alarms", "undo", "merge"] as const) };
  return withInserted(dice, steps, [...refill, ...accident(), ...accident(), recovery]);
}

/** Lets a limit overtake the consumers of a stream after some backups. A slow one catches up, and an abandoned one never. */
function withSlowConsumers(dice: Dice, { streams }: Setup, steps: readonly Step[]): readonly Step[] {
  const limited = streams.filter((one) => one.consumers.length > 0 && (one.maxMessages || expiresQuickly(one)));
  if (limited.length === 0) return steps;
  let occurrences = Math.min(2, Math.floor((100 - steps.length) / 6));
  return steps.flatMap((step): Step[] => {
    if (step.do !== "backup" || !dice.chance(40) || occurrences-- <= 0) return [step];
    const spec = dice.pick(limited);
    const stream = streamKey(spec);
    const isAbandoned = dice.chance(35);
    const work: Step = { do: "work", stream, pick: dice.between(0, 1), count: dice.pick([3, 500]) };
    return [
      { do: "publish", stream, count: 10 },
      step,
      spec.maxMessages ? { do: "publish", stream, count: dice.between(30, 50) } : { do: "expire" },
      ...(isAbandoned || dice.chance(50) ? [] : [work]),
      { do: "backup" },
      ...(isAbandoned ? [] : [{ do: "deliver-missed" } as const, work]),
    ];
  });
}

/** Lets publishers continue during some recoveries, and turns some backups into the loss of a running pipeline. */
function withTraffic(dice: Dice, { streams }: Setup, steps: readonly Step[]): Step[] {
  const roomy = streams.filter(keepsEveryMessage);
  const pipelines = roomy.flatMap((input) => {
    const others = roomy.filter((stream) => stream !== input);
    const objects = others.filter(({ kind }) => kind === "objects").slice(0, 1);
    // The oracle cannot always tell what the other consumers will receive after a restore.
    const workers = input.consumers.filter(({ policy, isInMemory }) => policy !== "last_per_subject" && !isInMemory);
    return workers.flatMap(({ name: consumer }) =>
      others
        .filter(({ kind }) => kind === "limits")
        .map(
          (output): Step => ({
            do: "lose-pipeline",
            stream: streamKey(input),
            consumer,
            outputs: [...objects, output].map(streamKey),
          }),
        ),
    );
  });
  const hasTraffic = swarmFeature(dice);
  const hasPipeline = swarmFeature(dice, pipelines.length > 0 ? 50 : 0);
  const firstBackup = steps.findIndex((step) => step.do === "backup");
  return steps.map((step, index) => {
    // New messages could change the plan between a dry run and the real run.
    if (step.do === "recover" && !step.hasDryRun && step.via !== "web" && hasTraffic())
      return { ...step, hasTraffic: true };
    const isCandidate = step.do === "backup" && index > firstBackup;
    return isCandidate && hasPipeline() && dice.chance(40) ? dice.pick(pipelines) : step;
  });
}

/** A feature that is on in some histories, and then applies to half of its candidates. */
function swarmFeature(dice: Dice, percent = 50): () => boolean {
  const isOn = dice.chance(percent);
  return () => isOn && dice.chance(50);
}

function planSetup(dice: Dice, options: PlanOptions): Setup {
  // Most histories use one server, which starts in a twentieth of a cluster's time.
  const usualTopology = dice.pick([...Array<"single">(7).fill("single"), "leaf", "leaf", "cluster"] as const);
  const topology = options.topology ?? usualTopology;
  const version = dice.pick(serverVersions);
  const isMixed = dice.chance(topology === "leaf" ? 70 : 25);
  const otherVersion = isMixed ? dice.pick(serverVersions) : version;
  const versions = { single: [version], leaf: [version, otherVersion], cluster: [version, version, otherVersion] }[
    topology
  ];
  const usuallyHasAgent = dice.chance(30);
  const hasAgent = options.hasAgent ?? usuallyHasAgent;
  const hasSmallPayloads = dice.chance(25);
  const streams = planStreams(dice, { topology, hasAgent, hasSmallPayloads });
  const policy = planPolicy(dice, streams);
  return {
    topology,
    versions,
    isEncrypted: dice.chance(25),
    hasSmallPayloads,
    hasAgent,
    hasCopy: dice.chance(40),
    policy,
    streams,
  };
}

function planStreams(dice: Dice, setup: Pick<Setup, "topology" | "hasAgent" | "hasSmallPayloads">): StreamSpec[] {
  const rareKinds = (["workqueue", "interest", "kv", "objects", "mirror", "source"] as const).filter(() =>
    dice.chance(35),
  );
  const isInMemory = swarmFeature(dice, 40);
  const isCompressed = swarmFeature(dice);
  const hasMaxAge = swarmFeature(dice, 20);
  const hasMaxMessages = swarmFeature(dice, 30);
  const isTenant = swarmFeature(dice, 25);
  const isFollowed = swarmFeature(dice, setup.hasAgent ? 30 : 0);
  const isLarge = swarmFeature(dice, setup.hasSmallPayloads ? 0 : 20);
  const planConsumer = consumerPlanner(dice);

  const streams: StreamSpec[] = [];
  for (let index = 1, count = dice.between(2, 4); index <= count; index++) {
    const place: Place = setup.topology === "leaf" && index > 1 ? "LEAF" : "APP";
    const origin = streams.find((other) => other.place === place && other.kind === "limits" && !other.isTenant)?.name;
    const kinds = rareKinds.filter((kind) => origin !== undefined || (kind !== "mirror" && kind !== "source"));
    const kind = index === 1 ? "limits" : dice.pick(["limits", ...kinds] as const);
    const isPlain = kind === "limits";
    const isTenantStream = isPlain && index > 2 && isTenant();
    const prefix = { kv: "KV_", objects: "OBJ_" }[kind as string] ?? (isTenantStream ? "TENANT_" : "");
    const consumerCount =
      { limits: dice.between(0, 2), workqueue: 1, interest: dice.between(1, 2) }[kind as string] ?? 0;
    streams.push({
      place,
      name: `${prefix}S${index}`,
      kind,
      ...((kind === "mirror" || kind === "source") && { origin: origin as string }),
      // The first stream stays in files, so that a restart never leaves the account without streams.
      ...(index > 1 && kind !== "mirror" && isInMemory()
        ? { isInMemory: true }
        : isCompressed() && { isCompressed: true }),
      ...(setup.topology === "cluster" && dice.chance(65) && { isReplicated: true }),
      ...(isPlain && isLarge() && { isLarge: true }),
      ...(isPlain && hasMaxAge() && { maxAgeSeconds: dice.pick([shortMaxAgeSeconds, 3_600]) }),
      ...(isPlain && hasMaxMessages() && { maxMessages: 40 }),
      ...(isTenantStream && { isTenant: true }),
      ...(isFollowed() && { isFollowed: true }),
      consumers: Array.from({ length: consumerCount }, (_, at) => planConsumer(`c${at + 1}`, kind)),
    });
  }
  const hasSecondAccount = setup.topology !== "leaf" && dice.chance(25);
  return hasSecondAccount ? [...streams, { ...(streams[0] as StreamSpec), place: "SHOP" }] : streams;
}

function consumerPlanner(dice: Dice): (name: string, kind: StreamSpec["kind"]) => ConsumerSpec {
  const policies = (["new", "last", "last_per_subject", "by_start_sequence", "by_start_time"] as const).filter(() =>
    dice.chance(40),
  );
  const isFiltered = swarmFeature(dice);
  const isInMemory = swarmFeature(dice, 35);
  return (name, kind) => ({
    name,
    policy: kind === "workqueue" ? "all" : dice.pick(["all", ...policies] as const),
    ...(isFiltered() && { isFiltered: true }),
    ...(kind === "limits" && isInMemory() && { isInMemory: true }),
  });
}

function planPolicy(dice: Dice, streams: readonly StreamSpec[]): Policy {
  const planRules = (): Rules =>
    dice.pick([
      { keep_last: dice.between(1, 4) },
      { keep_last: dice.between(1, 4) },
      { keep_within: dice.pick([2, 30]) },
      { keep_within: 2, keep_daily: dice.between(2, 4) },
    ]);
  const hasOwnRules = swarmFeature(dice);
  const names = [...new Set(streams.map(({ name }) => name))].filter(hasOwnRules);
  return { global: planRules(), perStream: Object.fromEntries(names.map((name) => [name, planRules()])) };
}

/** Its weight, whether the setup allows it, and the steps of one occurrence. */
type StepKind = readonly [weight: number, isPossible: boolean, plan: () => readonly Step[]];

function planSteps(dice: Dice, setup: Setup, { isRoutine = false, isSeriesOnly, isShort }: PlanOptions): Step[] {
  const { topology, streams, hasAgent = false, hasCopy = false } = setup;
  const written = streams.filter((stream) => !isCopy(stream));
  const consumed = streams.filter(({ consumers }) => consumers.length > 0);
  const tenants = streams.filter(({ isTenant }) => isTenant);
  const limited = streams.filter(({ maxMessages }) => maxMessages);
  const buckets = streams.filter(({ kind }) => kind === "kv");
  const key = (from: readonly StreamSpec[]): string => streamKey(dice.pick(from));
  const pick = (): number => dice.between(0, 11);
  const backup: Step = { do: "backup" };
  const start: Step = { do: "start-application" };
  const publish = (stream: StreamSpec): Step => ({
    do: "publish",
    stream: streamKey(stream),
    count: stream.isLarge ? 30 : dice.between(4, 25),
  });
  const isStuck = swarmFeature(dice, 30);
  const work = (): Step => ({
    do: "work",
    stream: key(consumed),
    pick: pick(),
    count: dice.pick([3, 10, 500]),
    ...(isStuck() && { isStuck: true }),
  });
  // The servers' clock does not skip. Relight would take messages for expired, and date a purge before its backups.
  const maySkipDays = streams.every((stream) => stream.maxAgeSeconds === undefined && !(hasAgent && isQueue(stream)));
  const outage = (): Step => ({
    do: "outage",
    of: dice.pick(["nats", "store"] as const),
    attempts: dice.between(1, 4),
    ...(hasAgent && maySkipDays && dice.chance(50) && { isLong: true }),
  });
  const ways = [
    "alarms",
    "alarms",
    "undo",
    "merge",
    ...(dice.chance(30) ? (["partial-merge"] as const) : []),
    ...(topology === "cluster" ? (["cluster-apply"] as const) : []),
    ...(hasAgent ? (["web", "web"] as const) : []),
  ] as const;
  const recover = (): Step => ({ do: "recover", via: dice.pick(ways), ...(dice.chance(30) && { hasDryRun: true }) });
  const audit = (): Step => ({
    do: "audit",
    pick: pick(),
    of: hasCopy && dice.chance(50) ? "copy" : "repository",
    ...(dice.chance(30) && { byTime: true }),
  });

  const everyday: StepKind[] = [
    [10, true, () => [publish(dice.pick(written))]],
    [6, consumed.length > 0, () => [work()]],
    [8, true, () => [backup]],
    [1, true, () => [audit()]],
    [2, hasCopy, () => [{ do: "copy" }]],
  ];
  const routine: StepKind[] = [
    [3, true, () => [{ do: "restart", pick: pick() }, start]],
    [1, topology !== "cluster", () => [{ do: "upgrade", pick: pick() }, start]],
    [2, topology === "cluster", () => [{ do: "elect" }]],
    [1, true, () => [outage(), start]],
    [1, hasAgent, () => [{ do: "stop-agent" }]],
    [2, true, () => [{ do: "backup", stream: key(streams) }]],
    [3, true, () => [{ do: "forget", using: dice.pick(["file", "flags", "stale-file"] as const) }]],
    [1, true, () => [{ do: "edit-policy", policy: planPolicy(dice, streams) }]],
    [2, maySkipDays, () => [{ do: "skip-days", days: dice.pick([1, 1, 3, 45]) }]],
    [1, streams.some(expiresQuickly), () => [{ do: "expire" }]],
    [2, true, () => [{ do: "list-subjects", stream: key(streams) }]],
    [2, buckets.length > 0, () => [{ do: "tidy-bucket", stream: key(buckets) }]],
    [2, tenants.length > 0, () => [{ do: "tenant-leaves", stream: key(tenants) }]],
    [1, true, () => [start]],
  ];
  /** The application usually restarts and continues, and the operator is sometimes late. */
  const accident = (step: Step): readonly Step[] => [
    step,
    ...(dice.chance(65) ? [start, ...written.filter(() => dice.chance(50)).map(publish)] : []),
    ...(consumed.length > 0 && dice.chance(50) ? [work()] : []),
    ...(dice.chance(60) ? [...(dice.chance(75) ? [backup] : []), recover()] : []),
  ];
  const mishaps: StepKind[] = [
    [2, true, () => accident({ do: "purge", stream: key(written) })],
    [2, true, () => accident({ do: "delete", stream: key(written) })],
    [2, limited.length > 0, () => accident({ do: "flood", stream: key(limited) })],
    [2, buckets.length > 0, () => [{ do: "overwrite-keys", stream: key(buckets) }]],
    [2, buckets.length > 0, () => accident({ do: "delete-keys", stream: key(buckets) })],
    [1, true, () => accident({ do: "lower-limit", stream: key(streams.filter(({ kind }) => kind === "limits")) })],
    [2, true, () => accident({ do: "lose-disk", pick: pick(), ...(dice.chance(40) && { isTotal: true }) })],
    [1, topology !== "cluster", () => accident({ do: "disk-returns" })],
    [
      1,
      topology !== "cluster",
      () => [{ do: "copy-disks" }, start, ...written.map(publish), backup, ...accident({ do: "rollback" })],
    ],
    [0.5, topology === "single", () => accident({ do: "rename-account" })],
    [0.5, true, () => [{ do: "lose-packs" }]],
    [1, true, () => [{ do: "release" }]],
    [1, true, () => [{ do: "revert", stream: key(written), pick: pick() }]],
  ];
  const optional = [...routine, ...(isRoutine ? [] : mishaps)].filter(() => dice.chance(50));
  const kinds: StepKind[] = [...everyday, ...optional, [2, !isRoutine, () => [recover()]]];
  const urn = kinds.flatMap(([weight, isPossible, plan]) => Array<typeof plan>(isPossible ? 2 * weight : 0).fill(plan));

  const steps: Step[] = [start, ...written.map(publish), backup];
  const ending: Step[] = [start, backup, ...(isRoutine ? [] : [{ do: "recover", via: "alarms" } as const]), audit()];
  // Short histories are more likely, because they find most bugs at a lower cost.
  const length = isSeriesOnly ? 0 : Math.min(dice.between(20, 90), dice.between(20, 90));
  while (steps.length + ending.length < (isShort ? 16 : length)) steps.push(...dice.pick(urn)());
  return [...steps.slice(0, 100 - ending.length), ...ending];
}
