import uPlot from "uplot";
import type { BackupPoint, StreamEvent } from "../../server/api.ts";
import { fullTimeText } from "../texts.ts";
import { eventKinds } from "./moments.ts";

export interface Shown {
  readonly points: readonly Pick<BackupPoint, "at" | "messages">[];
  readonly events: readonly StreamEvent[];
  readonly at: string;
}

export interface Hovered {
  readonly at: string;
  readonly messages: number;
  readonly event: StreamEvent | undefined;
}

interface Listeners {
  readonly onHover: (hovered: Hovered | null) => void;
  readonly onPick: (time: string) => void;
}

const height = 220;
const hour = 3_600;
const day = 86_400;
/** Between two times of the axis, in seconds. */
const steps = [
  1,
  5,
  15,
  30,
  60,
  300,
  900,
  1_800,
  hour,
  3 * hour,
  6 * hour,
  12 * hour,
  day,
  2 * day,
  7 * day,
  30 * day,
  365 * day,
];
/** So many pixels around an event belong to it. */
const reach = 6;
/** The default of Windows and macOS. */
const doubleClickMs = 500;
const seconds = (time: string): number => Date.parse(time) / 1_000;
const timeOf = (value: number): string => new Date(value * 1_000).toISOString();

/** Draws the number of messages over time, with a mark for each event and a line at the chosen moment. */
export class TimelineChart {
  readonly #holder: HTMLElement;
  readonly #chart: uPlot;
  readonly #end = new AbortController();
  readonly #size: ResizeObserver;
  #pendingPick = 0;
  #shown: Shown = { points: [], events: [], at: "" };

  constructor(holder: HTMLElement, { onHover, onPick }: Listeners) {
    this.#holder = holder;
    const ink = (): string => this.#colour("ink");
    const soft = (): string => this.#colour("soft");
    const line = (): string => this.#colour("line");
    const font = `12px ${getComputedStyle(holder).fontFamily}`;
    const ticks = { show: false };
    this.#chart = new uPlot(
      {
        width: holder.clientWidth,
        height,
        legend: { show: false },
        cursor: { y: false, drag: { dist: 5 } },
        scales: { y: { range: (_, __, most) => [0, Math.max(1, most * 1.1)] } },
        axes: [
          {
            stroke: soft,
            font,
            ticks,
            grid: { show: false },
            incrs: steps,
            space: 70,
            values: (_, times) => axisTimes(times),
          },
          {
            stroke: soft,
            font,
            ticks,
            grid: { stroke: line, width: 1 },
            size: 56,
            values: (_, counts) => counts.map(short),
          },
        ],
        series: [
          {},
          { stroke: ink, fill: () => this.#colour("wash"), width: 1.5, paths: uPlot.paths.stepped!({ align: 1 }) },
        ],
        hooks: {
          draw: [() => this.#drawEvents()],
          setCursor: [({ cursor: { left = -1 } }) => onHover(left < 0 ? null : this.#hoveredAt(left))],
        },
      },
      [[], []],
      holder,
    );
    // A double click zooms out, and its first half is an ordinary click. So a click waits for a second press.
    this.#chart.over.addEventListener("mousedown", () => clearTimeout(this.#pendingPick));
    this.#chart.over.addEventListener("click", ({ detail: clickCount }) => {
      if (clickCount > 1) return;
      const time = timeOf(this.#chart.posToVal(this.#chart.cursor.left ?? 0, "x"));
      this.#pendingPick = window.setTimeout(() => onPick(time), doubleClickMs);
    });
    this.#size = new ResizeObserver(() => this.#chart.setSize({ width: holder.clientWidth, height }));
    this.#size.observe(holder);
    const { signal } = this.#end;
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.#chart.redraw(), { signal });
  }

  /** Replaces the data, and keeps the zoom. */
  show(shown: Shown): void {
    const [times] = this.#chart.data;
    const { min, max } = this.#chart.scales.x ?? {};
    const isPart = (min ?? 0) > (times[0] ?? 0) || (max ?? 0) < (times.at(-1) ?? 0);
    this.#shown = shown;
    const { points } = shown;
    const data: [number[], (number | null)[]] = [
      points.map(({ at }) => seconds(at)),
      points.map(({ messages }) => messages),
    ];
    // After the first backup there is only one moment. It needs some time around it.
    if (data[0][0] === data[0].at(-1)) {
      data[0].unshift((data[0][0] ?? 0) - hour);
      data[1].unshift(null);
    }
    this.#chart.setData(data, !isPart);
    if (isPart) this.#chart.redraw();
  }

  end(): void {
    clearTimeout(this.#pendingPick);
    this.#end.abort();
    this.#size.disconnect();
    this.#chart.destroy();
  }

  #hoveredAt(left: number): Hovered {
    const at = timeOf(this.#chart.posToVal(left, "x"));
    const distance = (event: StreamEvent): number => Math.abs(this.#chart.valToPos(seconds(event.at), "x") - left);
    const [event] = this.#shown.events
      .filter((one) => distance(one) <= reach)
      .sort((a, b) => distance(a) - distance(b));
    return { at, event, messages: this.#shown.points.findLast((point) => point.at <= at)?.messages ?? 0 };
  }

  #drawEvents(): void {
    const { ctx, bbox } = this.#chart;
    const scale = uPlot.pxRatio;
    const draw = (time: string, colour: string, width: number): number => {
      const x = Math.round(this.#chart.valToPos(seconds(time), "x", true));
      if (x < bbox.left - 1 || x > bbox.left + bbox.width + 1) return -1;
      ctx.fillStyle = colour;
      ctx.fillRect(x - (width * scale) / 2, bbox.top, width * scale, bbox.height);
      return x;
    };
    ctx.save();
    for (const { at, kind } of this.#shown.events) {
      const { state } = eventKinds[kind];
      const colour = this.#colour(state);
      // Drills are many and good news: a dot is enough.
      const x = draw(at, colour, state === "safe" ? 0 : 1);
      if (x < 0) continue;
      ctx.beginPath();
      ctx.arc(x, bbox.top + 4 * scale, (state === "safe" ? 2.5 : 4) * scale, 0, 2 * Math.PI);
      ctx.fill();
    }
    if (this.#shown.at !== "") draw(this.#shown.at, this.#colour("ink"), 2);
    ctx.restore();
  }

  /** A colour of the style, as the canvas understands it. */
  #colour(name: string): string {
    this.#holder.style.color = `var(--${name})`;
    const { color } = getComputedStyle(this.#holder);
    this.#holder.style.color = "";
    return color;
  }
}

/** Times of an axis; days only where they change. */
function axisTimes(times: readonly number[]): string[] {
  const step = (times[1] ?? 0) - (times[0] ?? 0);
  return times.map((time, index) => {
    const [date = "", clock = ""] = fullTimeText(timeOf(time)).split(", ");
    const before = index > 0 ? fullTimeText(timeOf(times[index - 1] ?? 0)) : "";
    const shortDate = date.slice(0, -5);
    if (step >= day) return step >= 300 * day ? date.slice(-4) : shortDate;
    const exact = step < 60 ? clock : clock.slice(0, 5);
    return before.startsWith(date) ? exact : `${exact}\n${shortDate}`;
  });
}

/** "1.2M" */
function short(count: number): string {
  const [unit, size] = (
    [
      ["G", 1e9],
      ["M", 1e6],
      ["k", 1e3],
    ] as const
  ).find(([, one]) => count >= one) ?? ["", 1];
  return `${Number((count / size).toPrecision(3))}${unit}`;
}
