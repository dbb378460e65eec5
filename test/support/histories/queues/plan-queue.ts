import { Dice } from "../../trials/dice.ts";
import { nameSetting, type Setting } from "../history.ts";
import { type HistoryOptions, historyVersions } from "../plan-history.ts";

/** A busy work queue or interest stream, and at most one purge. It is plain data. */
export interface QueueHistory {
  readonly seed: number;
  readonly number: number;
  readonly setting: Setting;
  /** The same for all histories of a seed and a setting, because they share an agent. */
  readonly isFollowed: boolean;
  readonly account: string;
  readonly stream: string;
  readonly retention: "workqueue" | "interest";
  readonly consumers: readonly QueueConsumer[];
  /** The number of jobs that are published before the workers start. */
  readonly backlog: number;
  /** `some`: every fifth job fails once. `outage`: most of the backlog waits for redelivery until the end. */
  readonly retries: "none" | "some" | "outage";
  /** The workers finish the whole backlog at once, which looks like a purge from outside. */
  readonly catchesUp: boolean;
  readonly purge: QueuePurge | undefined;
}

export interface QueueConsumer {
  readonly name: string;
  /** It receives only the jobs of this kind. */
  readonly kind?: JobKind;
}

export interface QueuePurge {
  /** `subject`: one of the three kinds of job. `oldest`: half of the backlog. `routine`: a rare subject. */
  readonly scope: "all" | "subject" | "oldest" | "routine";
  readonly phase: Phase;
  /** From the start of the phase, so that purges hit all stages of a backup or a poll. */
  readonly delayMs: number;
}

/** The agent runs, is down, and runs again. */
export type Phase = "listening" | "downtime" | "restarted";

export const jobKinds = ["mail", "image", "report"] as const;
export type JobKind = (typeof jobKinds)[number];

export interface QueueOptions extends HistoryOptions {
  /** Follow every queue. By default, half of the settings are followed. */
  readonly follow?: boolean | undefined;
}

/** Four purges in one account are an incident, with another command. With several accounts, both kinds of alarm occur. */
const accounts = ["EAST", "WEST", "NORTH", "SOUTH"];

/** Plans the history with this number, from 1. Pure. */
export function planQueue(seed: number, number: number, options: QueueOptions = {}): QueueHistory {
  const dice = new Dice(`queue ${seed} ${number}`);
  const setting = planQueueSetting(number, options);
  const settingIndex = historyVersions.indexOf(setting.version) + (setting.servers === 3 ? 1 : 0);
  const retention = dice.pick(["workqueue", "interest"] as const);
  const single = [{ name: "worker" }];
  const filtered = jobKinds.map((kind) => ({ name: kind, kind }));
  // A work queue allows only one consumer for a subject.
  const fanOut = retention === "interest" ? [...single, ...filtered.slice(0, 1)] : single;
  const scope = dice.pick(["all", "all", "all", "subject", "subject", "oldest", "routine", "none", "none"] as const);
  const phase = dice.pick(["listening", "listening", "restarted", "downtime"] as const);
  const isHealthy = scope === "none";
  return {
    seed,
    number,
    setting,
    isFollowed: options.follow === true || (seed + settingIndex) % 2 === 0,
    account: dice.pick(accounts),
    stream: `JOBS${number}`,
    retention,
    consumers: dice.pick<readonly QueueConsumer[]>([single, filtered, fanOut]),
    backlog: isHealthy && dice.chance(25) ? 0 : dice.between(300, 600),
    retries: dice.pick(["none", "some", "outage"] as const),
    catchesUp: isHealthy && dice.chance(50),
    purge: isHealthy ? undefined : { scope, phase, delayMs: dice.between(0, 3_000) },
  };
}

/** Every fifth history has three replicas, on the oldest or the newest version. Each further setting costs an agent. */
function planQueueSetting(number: number, options: HistoryOptions): Setting {
  const servers = options.servers ?? (number % 5 === 0 ? 3 : 1);
  const versions = servers === 3 ? ["2.10", "2.15"] : historyVersions;
  const version = options.version ?? (versions[(number + Math.floor(number / 10)) % versions.length] as string);
  return { version, servers };
}

/** One line with the features of a history. */
export function summarizeQueue(history: QueueHistory): string {
  const { retention, consumers, retries, catchesUp, isFollowed, purge, setting } = history;
  const features = [
    retention,
    consumers.some(({ kind }) => kind) && "filtered",
    retries !== "none" && `retries (${retries})`,
    catchesUp && "catches up",
    isFollowed && "followed",
    purge ? `purge (${purge.scope}, ${purge.phase})` : "healthy",
  ];
  return `${features.filter(Boolean).join(", ")} on ${nameSetting(setting)}`;
}
