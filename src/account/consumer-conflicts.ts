import { SubjectPattern, subjectsOverlap } from "../formats/subjects/subject-pattern.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { ConsumerConfig, StreamConfig } from "../jetstream/api-types.ts";
import { subjectsOf } from "../jetstream/consumer-filters.ts";
import type { Refusal } from "../restore/plan/restore-plan.ts";
import type { ConsumerUpdate, LiveStream } from "./update-plan.ts";

interface Consumer {
  readonly name: string;
  readonly config: ConsumerConfig;
}

/** The consumers that the stream would have after the update. Pure. */
export function consumersThen({ consumers }: LiveStream, updates: readonly ConsumerUpdate[]): readonly Consumer[] {
  return [...consumers.filter(({ name }) => !updates.some((update) => update.name === name)), ...updates];
}

/** Why a server would refuse the updates, or the new limits of the stream, because of its consumers. Pure. */
export function consumerConflicts(
  stream: StreamConfig,
  live: LiveStream,
  updates: readonly ConsumerUpdate[],
): Refusal[] {
  const refusals: Refusal[] = [];
  const all = consumersThen(live, updates);
  const remove = `Delete a consumer that is no longer needed: ${shellCommand`nats consumer rm ${stream.name}`}`;
  const most = Number(stream.max_consumers ?? -1);
  if (most > 0 && all.length > most && updates.some(({ action }) => action === "create")) {
    const text = `the stream would have ${all.length} consumers, but max_consumers is ${most}`;
    refusals.push({ code: "max-consumers", text, hint: remove });
  }
  for (const [index, one] of stream.retention === "workqueue" ? updates.entries() : []) {
    const others = all.filter(({ name }) => !updates.slice(0, index + 1).some((seen) => seen.name === name));
    const filters = subjectsOf(one.config);
    const clash = others.find(({ config }) =>
      subjectsOf(config).some((theirs) => filters.some((own) => subjectsOverlap(own, theirs))),
    );
    if (clash === undefined) continue;
    const text = `consumers "${one.name}" and "${clash.name}" have overlapping filters, which a work queue does not allow`;
    refusals.push({ code: "work-queue", text, hint: remove });
  }
  const limits = Object.entries((stream.consumer_limits ?? {}) as Readonly<Record<string, number>>);
  const before = (live.info.config.consumer_limits ?? {}) as Readonly<Record<string, number>>;
  const tighter = limits.some(([field, limit]) => limit > 0 && limit !== before[field]);
  for (const { name, config } of tighter ? all : updates) {
    const beyond = limits.filter(([field, limit]) => limit > 0 && Number(config[field] ?? 0) > limit);
    if (beyond.length === 0) continue;
    const text = `consumer "${name}" exceeds the stream's consumer_limits: ${beyond.map(([field]) => field).join(", ")}`;
    refusals.push({
      code: "consumer-limits",
      text,
      hint: `Edit the consumer first: ${shellCommand`nats consumer edit ${stream.name} ${name}`}`,
    });
  }
  return refusals;
}

/** The `subjects` that are not completely covered by the others. Pure. */
export function uncovered(subjects: readonly string[], by: readonly string[]): readonly string[] {
  const patterns = by.map((subject) => new SubjectPattern(subject));
  return subjects.filter((subject) => !patterns.some((pattern) => pattern.covers(subject)));
}
