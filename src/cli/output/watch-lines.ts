import type { WatchEvent } from "../../cluster/watch/watch-request.ts";
import type { WatchedChange } from "../../cluster/watch/watched-states.ts";
import { Flag } from "../../hints/flag.ts";
import { commandText } from "../../hints/shell-command.ts";
import { lossReportLines } from "../../restore/losses/loss-report-text.ts";
import { isEmptyReport, type LossReport, plainReport } from "../../restore/plan/loss-report.ts";
import type { Clock } from "../../system/clock.ts";
import { systemClock } from "../../system/clock.ts";
import { countText, readableTimes } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { lightMarks } from "./cluster-status.ts";
import { type ProposalView, proposalLines } from "./proposal-lines.ts";
import { stepName, stepOutcomeText } from "./step-names.ts";

/** Steps can take long; their progress is reported this often. */
const progressEveryMs = 10_000;

/** Turns events into lines without a time, for the log and for the lower part of the screen. */
export class WatchLines {
  #view: ProposalView;
  #started = false;
  #proposed = false;
  #lastProgress = Number.NEGATIVE_INFINITY;
  readonly #clock: Clock;

  constructor(view: ProposalView, clock = systemClock) {
    this.#clock = clock;
    this.#view = view;
  }

  /** After the watch has stopped acting, `auto` is false. */
  get view(): ProposalView {
    return this.#view;
  }

  take(event: WatchEvent): readonly string[] {
    switch (event.kind) {
      case "probed":
        return this.#start(event);
      case "changed":
        return event.changes.map(changeLine);
      case "proposed": {
        const lines = proposalLines(event.proposal, this.#view);
        const nothing = this.#proposed && lines.length === 0 ? ["no further action is needed"] : [];
        this.#proposed = lines.length > 0;
        return [...lines.map((line, index) => (index === 0 ? `proposed: ${line}` : `          ${line}`)), ...nothing];
      }
      case "lost":
        return [`LOST  cluster unreachable, retrying: ${event.reason}`];
      case "back":
        return [`ok    reconnected to the cluster after ${formatSeconds(event.seconds)}`];
      case "acting":
        return [`AUTO  replacing the failed server (all conditions for ${Flag.auto} are met)`];
      case "recovery":
        return this.#recovery(event.event);
      case "acted":
        return [
          `${event.outcome.status === "recovered" ? "ok    " : "WARN  "}${event.outcome.summary}`,
          ...event.outcome.left.flatMap(({ text, hint }) => [
            `      Action required: ${readableTimes(text)}`,
            `        ${hint}`,
          ]),
          `      Audit log: ${event.outcome.audit}`,
          ...lossLines(event.outcome.lossReport),
        ];
      case "stood-down":
        this.#view = { ...this.#view, auto: false };
        return [
          `STOP  automatic recovery is disabled until the watch is restarted: ${event.reason}`,
          "      Show the remaining steps: relight cluster plan",
        ];
      case "trouble":
        return [`relight: ${event.text}`, `   hint: ${event.hint}`];
    }
  }

  #start({ status }: Extract<WatchEvent, { kind: "probed" }>): readonly string[] {
    if (this.#started) return [];
    this.#started = true;
    const what = `${countText(status.servers.length, "server")}, ${countText(status.streams.length, "stream")}`;
    const healthy = status.light === "green" ? " (healthy)" : "";
    return [`watching ${what}${healthy}${this.#view.auto ? "; automatic server replacement is enabled" : ""}`];
  }

  #recovery(event: Extract<WatchEvent, { kind: "recovery" }>["event"]): readonly string[] {
    switch (event.kind) {
      case "step-begun":
        this.#lastProgress = this.#clock.monotonic();
        return [`      ${stepName(event.step)} ...`];
      case "step-ended": {
        return [`      ${stepName(event.step)}: ${stepOutcomeText(event.step)} (${formatSeconds(event.step.seconds)})`];
      }
      case "progress":
        if (this.#clock.monotonic() - this.#lastProgress < progressEveryMs) return [];
        this.#lastProgress = this.#clock.monotonic();
        return [`      ${stepName(event.step)}: ${event.text}`];
      case "changed":
        return [`      checking the cluster again because its state changed: ${event.changes.join("; ")}`];
      case "notice":
        return [`      ${event.text}`];
      case "warning":
        return [`WARN  ${event.text}`];
      case "looking":
      case "reading-backups":
      case "planned":
      case "waiting":
        return [];
    }
  }
}

function changeLine({ subject, name, light, reason, vanished }: WatchedChange): string {
  const what = subject === "meta" ? "meta group" : `${subject} ${name}`;
  if (vanished) return `${"-".padEnd(4)}  ${what} ${reason}`;
  return `${lightMarks[light].padEnd(4)}  ${what}: ${reason}`;
}

const lossLines = (report: LossReport): readonly string[] =>
  isEmptyReport(report) ? [] : lossReportLines(plainReport(report, commandText)).map((line) => `      ${line}`);
