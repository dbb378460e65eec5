import type { Setting } from "../histories/history.ts";
import { Dice } from "../trials/dice.ts";
import type { KillPoint } from "./run-until.ts";

export const accidentKinds = ["purge", "filtered purge", "deletion", "re-creation", "overwritten keys"] as const;
export type AccidentKind = (typeof accidentKinds)[number];

/** A consumer, and how its client behaves. */
export interface WorkerPlan {
  readonly name: string;
  /** The last token of the subjects that it wants. Undefined: all. */
  readonly filter: string | undefined;
  readonly isPush: boolean;
  /** The share of the old messages that it gets before the backup, in percent. */
  readonly progress: number;
  /** It leaves one in so many messages unacknowledged until the end. 0: none. */
  readonly holdsEvery: number;
  /** When it goes on, if it has stopped before the backup. */
  readonly resumes: "accident" | "undo" | "end";
}

/** One accident and its undo. */
export interface Round {
  readonly seed: number;
  readonly number: number;
  readonly setting: Setting;
  readonly accident: AccidentKind;
  /** The stream's settings, without name, subjects and replicas. */
  readonly config: Readonly<Record<string, string | number | boolean>>;
  /** How many messages the stream gets at first. */
  readonly messages: number;
  readonly workers: readonly WorkerPlan[];
  /** Publishers send a message again, with the same `Nats-Msg-Id`, until it is acknowledged. */
  readonly retries: boolean;
  /** How often a controller looks for a missing stream and missing consumers, in ms. Undefined: there is none. */
  readonly controllerMs: number | undefined;
  /** What sees the stream between the accident and the undo. */
  readonly witness: "none" | "backup" | "agent";
  readonly command: "undo" | "restore";
  /** Default: a swap. */
  readonly appends?: boolean | undefined;
  readonly kill: KillPoint | undefined;
  /** The command is run once more after its success, and must change nothing. */
  readonly isRepeated: boolean;
}

export interface RoundOptions {
  /** Default: 2.15, 2.14 and 2.10. */
  readonly versions?: readonly string[] | undefined;
  readonly servers?: 1 | 3 | undefined;
  /** Gives every round but a deletion a controller that looks this often, in ms. */
  readonly controllerMs?: number | undefined;
  readonly appends?: boolean | undefined;
}

/** What a stream counts for one message of a publisher, roughly. */
export const messageBytes = 100;

/** Makes the round with this number, from 1. Any 60 in a row have each accident on each setting, once with a kill. Pure. */
export function planRound(seed: number, number: number, options: RoundOptions = {}): Round {
  const dice = new Dice(`accident ${seed} ${number}`);
  const { versions = ["2.15", "2.14", "2.10"] } = options;
  const settings = versions.flatMap((version) =>
    (options.servers ? [options.servers] : ([1, 3] as const)).map((servers) => ({ version, servers })),
  );
  const turn = Math.floor((number - 1) / settings.length);
  const place = (number - 1) % settings.length;
  const accident = accidentKinds[(turn + place) % accidentKinds.length] as AccidentKind;
  const isKeys = accident === "overwritten keys";
  const kind = dice.pick(["plain", "plain", "plain", "limited", "workqueue", "interest"] as const);
  let messages = 50;
  if (!isKeys) messages = kind === "limited" ? 2_400 : dice.pick([40, 300, 300, 2_400]);
  const limit = dice.pick<Round["config"]>([
    { max_msgs: messages },
    { max_bytes: messages * messageBytes },
    { max_msgs_per_subject: messages / 2 },
  ]);
  const own = { plain: {}, limited: limit, workqueue: { retention: kind }, interest: { retention: kind } }[kind];
  const round: Round = {
    seed,
    number,
    setting: settings[place] as Setting,
    accident,
    messages,
    config: {
      ...(isKeys ? { max_msgs_per_subject: 10, allow_rollup_hdrs: true, discard: "new" } : own),
      ...(dice.chance(20) && { max_age: 3_600e9 }),
      storage: dice.chance(20) ? "memory" : "file",
    },
    workers: isKeys ? [] : planWorkers(dice, kind),
    retries: dice.chance(50),
    controllerMs: dice.chance(30) && accident !== "deletion" ? dice.pick([50, 200, 1_000]) : undefined,
    witness: dice.pick(["none", "none", "backup", "backup", "agent"] as const),
    command: dice.chance(35) && !isKeys ? "restore" : "undo",
    appends: options.appends,
    kill: (turn + place) % 2 === 1 ? planKill(dice, accident, options) : undefined,
    isRepeated: dice.chance(40),
  };
  return options.controllerMs && accident !== "deletion" ? { ...round, controllerMs: options.controllerMs } : round;
}

function planWorkers(dice: Dice, kind: string): WorkerPlan[] {
  const isQueue = kind === "workqueue" || kind === "interest";
  // The consumers of a work queue must not overlap.
  const filters = kind === "workqueue" ? dice.pick([[undefined], ["a", "b"]]) : [undefined, "a", "b"];
  return filters.slice(0, kind === "workqueue" ? 2 : dice.between(1, 3)).map((filter, at) => ({
    name: `worker${at + 1}`,
    filter,
    isPush: dice.chance(35),
    // A queue whose consumers keep up has nothing to lose.
    progress: dice.pick(isQueue ? [0, 30, 60] : [0, 30, 100, 100]),
    holdsEvery: dice.pick([0, 0, 37]),
    resumes: dice.pick(["accident", "undo", "end"] as const),
  }));
}

function planKill(dice: Dice, accident: AccidentKind, { appends }: RoundOptions): KillPoint {
  const isSent = dice.chance(50);
  if (accident === "overwritten keys") return { after: "write", requests: dice.between(0, 6), isSent };
  if (appends && accident !== "deletion") return { after: "append", requests: dice.between(0, 6), isSent };
  const steps = accident === "deletion" ? [] : (["block", "block", "delete", "delete"] as const);
  const after = dice.pick(["start", ...steps, "restore", "restore", "open"] as const);
  return { after, requests: dice.between(0, { start: 40, block: 16, delete: 2, restore: 14, open: 0 }[after]), isSent };
}
