import { type Clock, systemClock } from "../../system/clock.ts";
import { formatBytes, groupDigits } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { formatSeconds } from "../../time/duration.ts";

export interface ProgressState {
  readonly label: string;
  /** "receiving", "checking", "sending". */
  readonly phase: string;
  readonly done: number;
  readonly total: number;
  /** Stands in place of the label and the phase, and may change with each update. */
  readonly note?: string;
  /** Things are counted, not bytes. */
  readonly counted?: boolean;
}

/** The part of a stream that progress is written to. */
export interface ProgressTarget {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

const widestBar = 28;
/** On 80 columns, so that names keep some room. */
const narrowBar = 20;
/** The width of everything but the label and the bar. */
const restWidth = 46;
const logEveryMs = 5_000;

export interface ProgressOptions {
  /** False prints log lines even on a terminal: --no-progress. */
  readonly progress: boolean;
  /** Several streams run at the same time and share the line, each until `finish`. */
  readonly concurrent?: boolean;
}

/** The progress of one stream in one phase. */
interface Track {
  readonly phase: string;
  readonly started: number;
  readonly from: number;
  state: ProgressState;
}

/**
 * Shows progress. On a terminal it redraws one line: a bar with percentage, rate and time left. Without a terminal, or
 * with --no-progress, it prints a log line every few seconds. Disposing of it removes the bar.
 */
export class ProgressLine implements Disposable {
  readonly #target: ProgressTarget;
  readonly #bar: boolean;
  readonly #concurrent: boolean;
  readonly #tracks = new Map<string, Track>();
  readonly #clock: Clock;
  #lastLog: number;
  #drawn = false;
  #disposed = false;

  constructor(target: ProgressTarget, options: ProgressOptions, clock = systemClock) {
    this.#clock = clock;
    this.#lastLog = clock.now();
    this.#target = target;
    this.#bar = options.progress && target.isTTY === true && process.env.TERM !== "dumb";
    this.#concurrent = options.concurrent ?? false;
  }

  update(state: ProgressState): void {
    // Late updates must not draw over the final message.
    if (this.#disposed) return;
    const now = this.#clock.now();
    const track = this.#tracks.get(state.label);
    if (track?.phase === state.phase) track.state = state;
    else {
      if (!this.#concurrent) this.#tracks.clear();
      this.#tracks.set(state.label, { phase: state.phase, started: now, from: state.done, state });
    }
    if (this.#bar) {
      const width = this.#width;
      const barWidth = width < 90 ? narrowBar : widestBar;
      const labelWidth = Math.max(8, width - barWidth - restWidth);
      const line = renderProgress(this.#combined(), this.#rate(now), { labelWidth, barWidth });
      this.#target.write(`\r${visibleText(line).slice(0, width)}\x1b[K`);
      this.#drawn = true;
    } else if (now - this.#lastLog >= logEveryMs) {
      this.#lastLog = now;
      this.#target.write(`${visibleText(renderPlain(this.#combined(), this.#rate(now)))}\n`);
    }
  }

  /** Shows a temporary status in place of the bar, until the next update. Returns false if there is no bar to replace. */
  showStatus(text: string): boolean {
    if (this.#disposed || !this.#bar) return false;
    this.#target.write(`\r${visibleText(text).slice(0, this.#width)}\x1b[K`);
    this.#drawn = true;
    return true;
  }

  /** Removes a stream that has ended from the line. */
  finish(label: string): void {
    this.#tracks.delete(label);
  }

  /** Removes the bar, so that a message can be written. */
  clear(): void {
    if (this.#drawn) this.#target.write("\r\x1b[K");
    this.#drawn = false;
  }

  [Symbol.dispose](): void {
    this.#disposed = true;
    this.clear();
  }

  get #width(): number {
    return Math.max(20, (this.#target.columns ?? 80) - 1);
  }

  /** The only running stream, or the sum of all. */
  #combined(): ProgressState {
    const states = [...this.#tracks.values()].map((track) => track.state);
    const [first] = states;
    if (first && states.length === 1) return first;
    const sum = (field: "done" | "total"): number => states.reduce((total, state) => total + state[field], 0);
    return {
      label: `${states.length} streams`,
      phase: first?.phase ?? "",
      done: sum("done"),
      total: sum("total"),
      counted: first?.counted ?? false,
    };
  }

  /** Bytes or things per second in this phase. */
  #rate(now: number): number {
    let rate = 0;
    for (const { started, from, state } of this.#tracks.values()) {
      const seconds = (now - started) / 1000;
      if (seconds > 0.2) rate += (state.done - from) / seconds;
    }
    return rate;
  }
}

/** Draws the line, with a label of at most `labelWidth` characters. */
export function renderProgress(
  state: ProgressState,
  perSecond: number,
  { labelWidth = 40, barWidth = widestBar } = {},
): string {
  const name = visibleText(state.label);
  const label = name.length > labelWidth ? `${name.slice(0, labelWidth - 1)}…` : name;
  const fraction = state.total > 0 ? Math.min(1, state.done / state.total) : 0;
  const filled = Math.round(fraction * barWidth);
  const bar = `${"█".repeat(filled)}${"░".repeat(barWidth - filled)}`;
  const percent = `${String(Math.floor(fraction * 100)).padStart(3)}%`;
  if (state.note !== undefined) {
    const short = Math.round(fraction * 10);
    const [, ...left] = rateAndTimeLeft(state, perSecond);
    return [`${"█".repeat(short)}${"░".repeat(10 - short)} ${percent}`, state.note, ...left].join("  ");
  }
  return [`${label}  ${state.phase}  ${bar} ${percent}`, ...rateAndTimeLeft(state, perSecond)].join("  ");
}

function renderPlain(state: ProgressState, perSecond: number): string {
  const fraction = state.total > 0 ? Math.min(1, state.done / state.total) : 0;
  return [
    `${state.note ?? state.label}: ${state.phase} ${Math.floor(fraction * 100)}%`,
    ...rateAndTimeLeft(state, perSecond),
  ].join(", ");
}

function rateAndTimeLeft(state: ProgressState, perSecond: number): string[] {
  if (perSecond <= 0) return [];
  const left = Math.max(0, state.total - state.done) / perSecond;
  return [
    `${state.counted ? groupDigits(Math.ceil(perSecond)) : formatBytes(perSecond)}/s`,
    ...(state.done < state.total ? [`${formatSeconds(Math.ceil(left), 0)} left`] : []),
  ];
}
