import { isKnown } from "../../cluster/state/known.ts";
import type { WatchEvent } from "../../cluster/watch/watch-request.ts";
import { systemClock } from "../../system/clock.ts";
import { formatSeconds } from "../../time/duration.ts";
import { renderClusterStatus } from "./cluster-status.ts";
import { terminalText } from "./print-text.ts";
import { type ProposalView, proposalLines } from "./proposal-lines.ts";
import { shownNames } from "./shown-names.ts";
import { breakLine } from "./wrap-text.ts";

/** This many lines of past events stay on the screen. */
const keptLines = 8;
/** Terminal codes: switch to a second screen without a cursor, switch back, and clear the screen. */
const enter = "\x1b[?1049h\x1b[?25l";
const leave = "\x1b[?25h\x1b[?1049l";
const redraw = "\x1b[H\x1b[J";

export interface WatchScreenOptions {
  readonly color: boolean;
  readonly intervalMs: number;
}

interface Frame {
  readonly state: readonly string[];
  readonly proposal: readonly string[];
}

const lostLine = (why: string): string => `Cluster unreachable, retrying: ${why}. Last known state:`;

/** The part of a terminal that a screen needs. */
export interface ScreenTarget {
  readonly columns?: number;
  readonly rows?: number;
  write(text: string): unknown;
}

/** Shows the cluster on a terminal: its state, what is proposed, and past events. It is redrawn after each probe. */
export class WatchScreen implements Disposable {
  readonly #target: ScreenTarget;
  readonly #options: WatchScreenOptions;
  #events: readonly string[] = [];
  /** Makes the frame for a width, as the terminal can be resized at any time. */
  #frame: (width: number) => Frame = () => ({ state: ["Probing the cluster ..."], proposal: [] });
  #lost: string | null = null;

  constructor(target: ScreenTarget, options: WatchScreenOptions) {
    this.#target = target;
    this.#options = options;
    target.write(enter);
    this.#draw();
  }

  take(event: WatchEvent, lines: readonly string[], view: ProposalView): void {
    const at = `${new Date(systemClock.now()).toISOString().slice(11, 19)} UTC`;
    // The current proposal and the first state are on the screen already.
    const isFirst = event.kind === "changed" && event.changes.every(({ was }) => was === null);
    if (event.kind !== "proposed" && event.kind !== "probed" && !isFirst) {
      const dated = lines.map((line, index) => `${index === 0 ? at : "        "}  ${line}`);
      this.#events = [...this.#events, ...dated].slice(-keptLines);
    }
    if (event.kind === "lost") this.#lost = event.reason;
    if (event.kind === "back") this.#lost = null;
    if (event.kind === "probed") this.#frame = (width) => this.#frameOf(event, view, width);
    this.#draw();
  }

  #frameOf(
    { status, clusterState, proposal }: Extract<WatchEvent, { kind: "probed" }>,
    view: ProposalView,
    width: number,
  ): Frame {
    const { color, intervalMs } = this.#options;
    const state = renderClusterStatus(status, clusterState, { all: false, color, width }).trimEnd().split("\n");
    const { system, standalone } = clusterState.later.sight;
    const lines = proposal === null ? [] : proposalLines(proposal, view);
    let none = "No actions proposed.";
    if (!isKnown(system)) none = "No plan available (requires system account credentials).";
    else if (proposal === null && !standalone) none = "No plan yet (waiting 12 s for a second probe).";
    const proposed = [
      ...(lines.length === 0 ? [none] : ["Proposed:", ...lines.map((line) => `  ${line}`)]),
      "Refreshing every " +
        `${formatSeconds(intervalMs / 1000)}.${view.auto ? " Automatic server replacement is enabled." : ""} Press ` +
        "Ctrl-C to exit.",
    ];
    return { state: this.#lost === null ? state : [lostLine(this.#lost), "", ...state], proposal: proposed };
  }

  /** When the screen is too small, the middle is cut: the worst problems come first, proposal and events last. */
  #draw(): void {
    const width = Math.max(20, this.#target.columns ?? 80);
    const height = Math.max(5, (this.#target.rows ?? 24) - 1);
    const { state, proposal } = this.#frame(width);
    const fitWidth = (lines: readonly string[]): readonly string[] =>
      lines
        .flatMap((line) => terminalText(shownNames().inText(line), width).split("\n"))
        .flatMap((line) => breakLine(line, width));
    const fitHeight = (lines: readonly string[], most: number): readonly string[] =>
      lines.length <= most ? lines : [...lines.slice(0, most - 1), `... ${lines.length - most + 1} more lines`];
    const third = Math.floor(height / 3);
    const events = fitWidth(this.#events).slice(-third);
    const below = ["", ...fitHeight(fitWidth(proposal), third), ...(events.length === 0 ? [] : ["", ...events])];
    const lines = [...fitHeight(fitWidth(state), height - below.length), ...below];
    this.#target.write(`${redraw}${lines.join("\n")}\n`);
  }

  /** Switches back to the normal screen, and prints the last frame there. */
  [Symbol.dispose](): void {
    const width = this.#target.columns ?? Number.POSITIVE_INFINITY;
    const { state, proposal } = this.#frame(width);
    const all = [...state, "", ...proposal, ...(this.#events.length === 0 ? [] : ["", ...this.#events])];
    this.#target.write(`${leave}${terminalText(shownNames().inText(all.join("\n")), width)}\n`);
  }
}
