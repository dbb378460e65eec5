import { type Advice, stepsText } from "../cluster/advice/advice.ts";
import { shellCommand, suggested } from "../hints/shell-command.ts";
import type { Alarm } from "../maintenance/overview/alarm.ts";
import type { Clock } from "../system/clock.ts";
import { type Context, clockOf } from "../system/context.ts";
import type { ClusterFault, ClusterSight } from "./cluster-faults.ts";

/** A restart or an election takes less time than this, and raises no alarm. */
const passingMs = 60_000;
/** A stream that works again has this long to be backed up. */
const catchUpMs = 120_000;

/** Part of a released alarm id. */
const unreachableName = "unseen";

const idOf = ({ subject, name }: Pick<ClusterFault, "subject" | "name">): string => `cluster ${subject} ${name}`;
const isOfLoss = ({ code }: Pick<Alarm, "code">): boolean => code === "lost-disk";

function codeFields({ subject, name }: ClusterFault): Pick<Alarm, "code" | "subject"> {
  if (subject === "disk") return { code: "lost-disk" };
  return subject === "stream" ? { code: "stream-group", subject: name } : {};
}

/** A fault that the last probe has shown. It may not have raised an alarm yet. */
export type SeenFault = Pick<Alarm, "text" | "hint" | "streams">;

/** Turns probes of a cluster into alarms. Times are those of `clock.monotonic()`. */
export class ClusterAlarms {
  #red: ReadonlyMap<string, { readonly fault: ClusterFault; readonly since: number }> = new Map();
  /** Undefined: the cluster is not seen. */
  #sight: ClusterSight | undefined;
  #seenAt = Number.NEGATIVE_INFINITY;
  /** By key: when a probe last showed that a stream does not work. */
  readonly #failedAt = new Map<string, number>();
  /** By id: when an alarm of the backups began to wait for a probe. */
  readonly #waiting = new Map<string, number>();
  readonly #clock: Clock;
  readonly #typed: readonly string[];

  /** `typed`: the flags that lead `relight cluster` to this cluster and its backups. */
  constructor(typed: readonly string[] = [], context: Context = {}) {
    this.#clock = clockOf(context);
    this.#typed = typed;
  }

  see(sight: ClusterSight, now = this.#clock.monotonic()): void {
    const sinceOf = (fault: ClusterFault): number => {
      const known = this.#red.get(idOf(fault));
      // When its cause is gone, a consequence gets the usual time to pass, as for an election.
      return known === undefined || (known.fault.isConsequence && !fault.isConsequence) ? now : known.since;
    };
    this.#red = new Map(sight.faults.map((fault) => [idOf(fault), { fault, since: sinceOf(fault) }]));
    this.#sight = sight;
    this.#seenAt = now;
    for (const key of sight.faults.flatMap(({ streams = [] }) => streams)) this.#failedAt.set(key, now);
  }

  /** Empty while the cluster is unreachable, which the agent reports as an outage. */
  get seenFaults(): readonly SeenFault[] {
    const causes = this.#sight?.faults.filter(({ isConsequence }) => !isConsequence) ?? [];
    return this.#sight?.isCluster ? causes.map((fault) => this.#wordsOf({ ...fault, advice: undefined })) : [];
  }

  loseSight(reason: string, now = this.#clock.monotonic()): void {
    const fault: ClusterFault = { subject: "meta", name: unreachableName, reason };
    this.see({ faults: [fault], unknown: [], unsettled: [], isCluster: false }, now);
    this.#sight = undefined;
  }

  /**
   * The open alarms, with texts from the last probe. `raised` may come from another agent. A raised alarm ends only when
   * a probe shows that its cause is gone.
   */
  open(raised: readonly Alarm[], now = this.#clock.monotonic()): readonly Alarm[] {
    const due = [...this.#red].filter(
      ([, { fault, since }]) => !fault.isConsequence && (fault.isUrgent || now - since >= passingMs),
    );
    const isReplaced = due.some(([, { fault }]) => fault.subject !== "stream");
    const kept = raised.flatMap((alarm) => this.#continued(alarm, isReplaced));
    const explained = new Set(kept.flatMap(({ streams = [] }) => streams));
    const isNew = ({ subject, name }: ClusterFault): boolean =>
      subject === "disk" ? !kept.some(isOfLoss) : !(subject === "stream" && explained.has(name));
    const added = due
      .filter(([id, { fault }]) => isNew(fault) && !kept.some((alarm) => alarm.id === id))
      .map(
        ([id, { fault, since }]): Alarm => ({
          id,
          kind: "cluster",
          ...codeFields(fault),
          account: null,
          stream: null,
          until: null,
          since: new Date(this.#clock.now() - (now - since)).toISOString(),
          ...this.#wordsOf(fault),
        }),
      );
    return [...kept, ...added];
  }

  /** Whether a backup has seen a stream fail or go back, and the cluster's alarm for the same cause may still come. */
  mayExplainSoon({ id, kind, code, account, stream }: Alarm, now = this.#clock.monotonic()): boolean {
    if (this.#sight?.isCluster !== true) return false;
    const key = `${account}/${stream}`;
    if (kind === "stream-not-backed-up") return now - (this.#failedAt.get(key) ?? Number.NEGATIVE_INFINITY) < catchUpMs;
    if (code !== "went-back") return false;
    const since = this.#waiting.get(id) ?? now;
    this.#waiting.set(id, since);
    const isUnclear = this.#seenAt <= since || this.#sight.unsettled.includes(key);
    return isUnclear && now - since < passingMs;
  }

  /** `isReplaced`: the alarm of another fault is due. */
  #continued(alarm: Alarm, isReplaced: boolean): readonly Alarm[] {
    if (this.#sight === undefined) return [alarm];
    const { faults, unknown, unsettled } = this.#sight;
    const { id, streams = [] } = alarm;
    const worded = (fault: ClusterFault): readonly Alarm[] => {
      const words = this.#wordsOf(fault);
      return [{ ...alarm, ...words, streams: [...new Set([...streams, ...(words.streams ?? [])])] }];
    };
    // The servers of a loss change while its streams are restored one by one.
    const own = isOfLoss(alarm) ? faults.find(({ subject }) => subject === "disk") : this.#red.get(id)?.fault;
    if (own !== undefined) return worded(own);
    if (unknown.some((thing) => idOf(thing) === id)) return [alarm];
    // Another fault may hide that of the stream.
    if (isReplaced && unsettled.includes(alarm.subject ?? "")) return [alarm];
    // The alarm stays open until its streams work again. An election or a restore may still be under way.
    if ((isReplaced && !isOfLoss(alarm)) || !streams.some((key) => unsettled.includes(key))) return [];
    const left = faults.find(({ subject, name }) => subject === "server" || streams.includes(name));
    if (left !== undefined && !isOfLoss(alarm)) return worded(left);
    // The original hint addressed a cause that is gone, such as a loss that the operator has accepted since.
    return [{ ...alarm, hint: `Some affected streams are not healthy yet. ${this.#planHint()}` }];
  }

  #planHint(): string {
    return `List the recovery options: ${shellCommand`relight cluster plan ${{ typed: this.#typed }}`}`;
  }

  #wordsOf({ subject, name, reason, advice, streams = [] }: ClusterFault): Pick<Alarm, "text" | "hint" | "streams"> {
    if (advice === undefined)
      return { text: `${headingOf({ subject, name })}: ${reason}`, hint: this.#planHint(), streams };
    // The second way gives something up, so a person should read about it first.
    const otherWay = advice.otherwise
      ? [{ text: "List other recovery options", command: suggested`relight cluster plan` }]
      : [];
    return { text: textOf(advice), hint: stepsText([...advice.steps, ...otherWay], this.#typed), streams };
  }
}

function headingOf({ subject, name }: Pick<ClusterFault, "subject" | "name">): string {
  if (subject === "disk") return `data loss on server ${name}`;
  if (subject !== "meta") return `${subject} ${name} is unhealthy`;
  return name === unreachableName ? "the cluster is unreachable" : "the cluster is unhealthy";
}

const textOf = ({ cause, losses }: Advice): string => [`${cause}.`, ...losses].join(" ").slice(0, -1);
