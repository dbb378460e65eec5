import type { ApplyStart } from "../../cluster/apply/apply-recovery.ts";
import type { RecoveryEvent } from "../../cluster/apply/recovery-request.ts";
import type { ClusterPlan, PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { clusterStateOf } from "../../cluster/state/cluster-state.ts";
import type { Clock } from "../../system/clock.ts";
import { systemClock } from "../../system/clock.ts";
import { countText, formatBytes, readableTimes } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { renderClusterPlan } from "./cluster-plan.ts";
import { detailLevel } from "./detail-level.ts";
import { printText, terminalText, terminalWidth } from "./print-text.ts";
import { remarkLines, type StreamNote } from "./restore-remarks.ts";
import { shownNames } from "./shown-names.ts";
import { situationLine } from "./situation-line.ts";
import { stepName, stepOutcomeText } from "./step-names.ts";

const shownSteps = 8;
/** Elections after a step take less than this, and are not worth a line in a log. */
const shortWaitMs = 30_000;
const logEveryMs = 5_000;

/**
 * Reports a recovery while it runs, on stderr: a line when a step begins and when it ends. On a terminal one more line,
 * which is redrawn, says what the step still waits for.
 */
export class RecoveryProgress implements Disposable {
  readonly #target: NodeJS.WriteStream;
  readonly #redraws: boolean;
  readonly #clock: Clock;
  #drawn = false;
  #lastLog = Number.NEGATIVE_INFINITY;
  #planShown = false;
  readonly #knownSteps = new Set<string>();
  readonly #printedWarnings = new Set<string>();
  /** Warnings that were already printed for another stream. They are listed together at the end. */
  readonly #repeatedWarnings: StreamNote[] = [];

  constructor(target: NodeJS.WriteStream, redraw: boolean, clock = systemClock) {
    this.#clock = clock;
    this.#target = target;
    this.#redraws = redraw && target.isTTY === true && process.env.TERM !== "dumb";
  }

  take(event: RecoveryEvent): void {
    switch (event.kind) {
      case "looking":
        if (event.waitMs > 1_000) this.#line(`checking the cluster again in ${Math.ceil(event.waitMs / 1000)} s`);
        return;
      case "reading-backups":
        this.#line(`verifying ${countText(event.count, "backup")} (${formatBytes(event.bytes)})`);
        return;
      case "waiting": {
        const { step, giveUpMs } = event;
        if (step.until === null && step.verify.giveUpMs <= shortWaitMs && !this.#redraws) return;
        const limit = `up to ${formatSeconds(Math.ceil(giveUpMs / 1000))}`;
        const until = step.until === null ? limit : `until ${timeOfDay(step.until)} (${limit})`;
        this.#line(`waiting ${until}: ${readableTimes(step.why)}`);
        return;
      }
      case "step-begun":
        this.#line(`${stepName(event.step)} ...`);
        this.#lastLog = this.#clock.monotonic();
        return;
      case "progress":
        this.#progress(
          visibleText(
            `${stepName(event.step)} (${formatSeconds(event.seconds)} elapsed): ${readableTimes(event.text)}`,
          ),
        );
        return;
      case "changed":
        this.#line(`checking the cluster again because its state changed: ${event.changes.join("; ")}`);
        return;
      case "notice":
        this.#line(event.text);
        return;
      case "warning":
        if (!event.isDetail || detailLevel() === "full") this.#warn(event);
        return;
      case "step-ended": {
        this.#line(`${stepName(event.step)}: ${stepOutcomeText(event.step)} (${formatSeconds(event.step.seconds)})`);
        return;
      }
      case "planned": {
        const isNew = ({ id, kind }: PlanStep): boolean => kind !== "wait" && !this.#knownSteps.has(id);
        const newSteps = event.plan.steps.filter(isNew);
        for (const { id } of event.plan.steps) this.#knownSteps.add(id);
        // The first plan with more than a wait is printed by itself, see `planPrinter`.
        if (this.#planShown && newSteps.length > 0) this.#line(`new steps in the plan: ${listSteps(newSteps)}`);
        this.#planShown ||= event.plan.outlook !== "wait";
        return;
      }
    }
  }

  /** Removes the line that is redrawn. */
  clear(): void {
    if (this.#drawn) this.#target.write("\r\x1b[K");
    this.#drawn = false;
  }

  [Symbol.dispose](): void {
    this.clear();
    for (const line of remarkLines("WARNING: ", this.#repeatedWarnings.splice(0))) this.#line(line);
  }

  #warn({ text, note }: Extract<RecoveryEvent, { kind: "warning" }>): void {
    if (note && this.#printedWarnings.has(note.text)) {
      this.#repeatedWarnings.push(note);
      return;
    }
    if (note) this.#printedWarnings.add(note.text);
    this.#line(`WARNING: ${text}`);
  }

  #line(text: string): void {
    this.clear();
    this.#target.write(
      terminalText(
        `${timeOfDay(new Date(this.#clock.now()).toISOString())}  ${shownNames().inText(text)}\n`,
        terminalWidth(this.#target),
      ),
    );
  }

  #progress(withKeys: string): void {
    const text = shownNames().inText(withKeys);
    if (this.#redraws) {
      const width = Math.max(20, (this.#target.columns ?? 80) - 1);
      this.#target.write(`\r\x1b[K${text.length > width ? `${text.slice(0, width - 1)}…` : text}`);
      this.#drawn = true;
    } else if (this.#clock.monotonic() - this.#lastLog > logEveryMs) {
      this.#line(text);
      this.#lastLog = this.#clock.monotonic();
    }
  }
}

function listSteps(steps: readonly PlanStep[]): string {
  const more = steps.length - shownSteps;
  const names = steps.slice(0, shownSteps).map(stepName).join(", then ");
  return more > 0 ? `${names}, and ${more} more` : names;
}

/** The time of day, in UTC like all times: "10:42:07". */
const timeOfDay = (time: string): string => `${time.slice(11, 19)} UTC`;

/**
 * Prints the plans of a recovery: the situation at the start, then the steps of the first plan with more than a wait,
 * in full with `explain`. Later plans are reported step by step, see `RecoveryProgress`.
 */
export function planPrinter(
  { probe, ledger }: ApplyStart,
  color: boolean,
  explain = false,
): (plan: ClusterPlan, missing?: readonly string[]) => void {
  const clusterState = clusterStateOf(probe);
  let started = false;
  let printed = false;
  return (plan, missing) => {
    const situation = started ? null : situationLine({ plan, clusterState, ledger, missing, applied: true });
    started = true;
    const hasSteps = !printed && plan.outlook !== "wait" && plan.steps.length > 0;
    printed ||= plan.outlook !== "wait";
    if (hasSteps && explain) {
      printText(`${renderClusterPlan(plan, { situation, notSeen: [], ledger: null, color, applied: true })}\n`);
      return;
    }
    if (situation !== null) printText(`${situation}\n`);
    const own = plan.steps.filter(({ kind, by, state }) => kind !== "wait" && by === "relight" && state !== "blocked");
    if (hasSteps && plan.outlook === "act") printText(`Planned steps: ${listSteps(own)}.\n`);
  };
}
