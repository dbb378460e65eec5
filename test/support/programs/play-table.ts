import { mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { Transcript } from "../three-servers/transcript.ts";
import { type Event, events } from "./events.ts";
import { type Cell, type Outcome, playCell } from "./play-cell.ts";
import { programs } from "./programs.ts";

export interface Choice {
  readonly programs: readonly string[];
  readonly events: readonly string[];
  /** Default: one of {@link usualVersions} for each cell. */
  readonly versions: readonly string[] | undefined;
  /** Default: the program's own number of servers. */
  readonly sizes: readonly (1 | 3)[] | undefined;
}

export interface NamedCell extends Cell {
  readonly row: string;
  readonly column: string;
}

/** They take turns, so that each program and each event meets all of them. */
const usualVersions = ["2.15", "2.10", "2.14"];

/** The cells that have a meaning, in the order of the table. */
export function cellsOf(choice: Choice): readonly NamedCell[] {
  return Object.entries(programs).flatMap(([row, program], rowIndex) =>
    Object.entries<Event>(events).flatMap(([column, event], columnIndex) => {
      const isChosen = choice.programs.includes(row) && choice.events.includes(column);
      if (!isChosen || event.appliesTo?.(program) === false) return [];
      const turn = (rowIndex + columnIndex) % usualVersions.length;
      return (choice.versions ?? usualVersions.slice(turn, turn + 1)).flatMap((version) => {
        const otherVersion = version.startsWith("2.15") ? "2.14" : "2.15";
        const cell = { row, column, program, event, version, otherVersion };
        return (choice.sizes ?? [program.servers]).map((size) => ({ ...cell, size }));
      });
    }),
  );
}

/** Plays the cells, and prints each result and then the table. Returns how many have ended well. */
export async function playTable(choice: Choice, parallel: number, transcripts?: string): Promise<number> {
  const cells = cellsOf(choice);
  for (const program of new Set(cells.map((cell) => cell.program))) await program.install();
  const directory = transcripts ?? mkdtempSync(join(tmpdir(), "relight-transcripts-"));
  mkdirSync(directory, { recursive: true });
  console.log(`The transcripts are in ${directory}`);
  const well = new Set<NamedCell>();
  await inParallel(cells, parallel, async (cell) => {
    if (await playAndTell(cell, directory)) well.add(cell);
  });
  const textOf = (row: string, column: string): string => {
    const played = cells.filter((cell) => cell.row === row && cell.column === column);
    const good = played.filter((cell) => well.has(cell)).length;
    if (played.length === 0) return "does not apply";
    return `${good === played.length ? "ok" : "FAILED"}${played.length > 1 ? ` ${good}/${played.length}` : ""}`;
  };
  const rows = choice.programs.map((row) => [row, ...choice.events.map((column) => textOf(row, column))]);
  const lines = [["", ...choice.events], ...rows].map((row) => row.map((text) => text.padEnd(18)).join(""));
  console.log(`\n${lines.map((line) => line.trimEnd()).join("\n")}\n`);
  return well.size;
}

async function playAndTell(cell: NamedCell, directory: string): Promise<boolean> {
  const { row, column, version, size } = cell;
  const transcript = new Transcript(join(directory, `${row}-${column}-${version}-${size}.txt`));
  const began = Date.now();
  const outcome = await playCell(cell, transcript).catch((error: unknown) => String(error));
  const faults = typeof outcome === "string" ? [`not played to its end: ${outcome}`] : outcome.faults;
  const title = `${row}, ${column}, ${version}, ${size === 1 ? "single" : "R3"}`;
  const counts = [
    ...(typeof outcome === "string" ? [] : countsOf(outcome)),
    `${Math.round((Date.now() - began) / 1e3)} s`,
  ];
  console.log(`${faults.length === 0 ? "ok    " : "FAILED"} ${title}: ${counts.join(", ")}`);
  if (faults.length === 0) return true;
  const again = `npm run soak -- applications --program ${row} --event ${column} --server-version ${version} --servers ${size}`;
  console.log([...faults, again, readFileSync(transcript.path, "utf8").trimEnd()].join("\n").replace(/^/gm, "       "));
  return false;
}

const countsOf = ({ jobs, excused, repeats, announcedRepeats, commands, handwork }: Outcome): readonly string[] => [
  `${jobs} jobs`,
  `${excused} reported as lost`,
  `${repeats} done again of ${announcedRepeats} announced`,
  `${commands} pasted`,
  ...handwork.map((work) => `told to ${work}`),
];
