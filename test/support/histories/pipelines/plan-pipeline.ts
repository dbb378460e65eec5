import { Dice } from "../../trials/dice.ts";
import { nameSetting, type Setting } from "../history.ts";
import { type HistoryOptions, planSetting } from "../plan-history.ts";

/** An application whose workers read one stream, publish to another, and then acknowledge. It is plain data. */
export interface Pipeline {
  readonly seed: number;
  readonly number: number;
  readonly setting: Setting;
  readonly accounts: readonly string[];
  /** The producer publishes to this stream. */
  readonly input: PipelineStream;
  /** Each step comes after the step that feeds it. */
  readonly steps: readonly PipelineStep[];
  readonly objects?: ObjectUse | undefined;
  /** The producer's pause between two events. */
  readonly eventIntervalMs: number;
  /** The last one is restored, so more than one tests an incremental backup. */
  readonly backups: number;
  /** With a follower: restore a point in time instead of `latest`. */
  readonly restoresPointInTime: boolean;
}

export interface PipelineStream {
  readonly name: string;
  readonly account: string;
  readonly kind: "limits" | "workqueue" | "interest" | "keys" | "objects";
  readonly eventBytes: number;
  /** Large messages that precede the events. No worker reads them, but they make the stream's backup take longer. */
  readonly ballastMessages: number;
}

export interface PipelineStep {
  readonly consumer: string;
  readonly from: PipelineStream;
  readonly to: PipelineStream;
  /** The first delivery of every n-th event gets a delayed NAK. */
  readonly nakEvery?: number | undefined;
  /** This event gets a delayed NAK at each delivery until the disaster, which holds the ack floor back. */
  readonly stuckEvent?: number | undefined;
}

/** Before it publishes to `referrer`, the writer stores an object, and puts its name in the message. */
export interface ObjectUse {
  readonly store: PipelineStream;
  readonly referrer: PipelineStream;
  readonly every: number;
}

/** Plans the pipeline with this number, from 1. Pure. */
export function planPipeline(seed: number, number: number, options: HistoryOptions = {}): Pipeline {
  const dice = new Dice(`pipeline ${seed} ${number}`);
  const accounts = dice.chance(25) ? [`P${number}A`, `P${number}B`] : [`P${number}A`];
  // The order of the names must not tell the direction of the flow.
  const names = [...dice.some(["ALPHA", "BRAVO", "CHARLIE", "DELTA", "ECHO"], 5)];
  const planStream = (kind: PipelineStream["kind"], name = names.pop() as string): PipelineStream => ({
    name,
    account: dice.pick(accounts),
    kind,
    eventBytes: dice.pick([50, 500, 2_000]),
    ballastMessages: kind === "limits" ? dice.pick([0, 0, 0, 2, 2, 8, 16, 70]) : 0,
  });
  const steps: PipelineStep[] = [];
  const addStep = (from: PipelineStream, to: PipelineStream): PipelineStream => {
    const nakEvery = dice.chance(50) ? dice.between(5, 20) : undefined;
    const stuckEvent = dice.chance(25) ? dice.between(1, 5) : undefined;
    steps.push({ consumer: `step${steps.length + 1}`, from, to, nakEvery, stuckEvent });
    return to;
  };

  const inputKind = dice.pick(["limits", "limits", "limits", "workqueue", "workqueue", "interest"] as const);
  const input = { ...planStream(inputKind), account: accounts[0] as string };
  // With two accounts, the first step always crosses them.
  let last = addStep(input, { ...planStream("limits"), account: accounts.at(-1) as string });
  for (let more = dice.between(0, 2); more > 0; more--) last = addStep(last, planStream("limits"));
  const chain = [input, ...steps.map(({ to }) => to)];
  // A work queue allows only one consumer for a subject.
  const shareable = chain.filter(({ kind }) => kind !== "workqueue");
  if (dice.chance(40)) {
    const withConsumer = shareable.filter((stream) => stream !== last);
    addStep(dice.pick(withConsumer.length > 0 ? withConsumer : shareable), planStream("limits"));
  }
  if (dice.chance(40)) addStep(dice.pick(shareable), planStream("keys", "KV_view"));
  const objects = dice.chance(40)
    ? { store: planStream("objects", "OBJ_files"), referrer: dice.pick(chain), every: dice.between(1, 3) }
    : undefined;
  return {
    seed,
    number,
    setting: planSetting(number, options),
    accounts,
    input,
    steps,
    objects,
    eventIntervalMs: dice.pick([10, 20, 30]),
    backups: dice.pick([1, 1, 2, 2, 3]),
    restoresPointInTime: dice.chance(50),
  };
}

export function listStreams({ input, steps, objects }: Pipeline): readonly PipelineStream[] {
  return [input, ...steps.map(({ to }) => to), ...(objects ? [objects.store] : [])];
}

/** One line with the features of a pipeline. */
export function summarizePipeline({ input, steps, objects, accounts, backups, setting }: Pipeline): string {
  const features = [
    `${steps.length} ${steps.length === 1 ? "step" : "steps"}`,
    input.kind !== "limits" && input.kind,
    new Set(steps.map(({ from }) => from)).size < steps.length && "fan-out",
    steps.some(({ to }) => to.kind === "keys") && "KV",
    objects && "objects",
    accounts.length > 1 && "2 accounts",
    backups > 1 && "incremental",
  ];
  return `${features.filter(Boolean).join(", ")} on ${nameSetting(setting)}`;
}

export function describeStep({ consumer, from, to, nakEvery, stuckEvent }: PipelineStep): string {
  const details = [
    `${consumer}: ${from.account}/${from.name} -> ${to.account}/${to.name}`,
    nakEvery && `NAKs 1 of ${nakEvery} events`,
    stuckEvent && `event ${stuckEvent} is stuck`,
  ];
  return details.filter(Boolean).join(", ");
}
