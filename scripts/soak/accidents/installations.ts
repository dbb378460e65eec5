import {
  accidentKinds,
  type Cell,
  type CellResult,
  interfaceKinds,
} from "../../../test/support/accidents/installations/cell.ts";
import { installationKinds } from "../../../test/support/accidents/installations/installation.ts";
import { groupCells, playCells } from "../../../test/support/accidents/installations/play-cells.ts";
import { buildIfStale } from "../../package/build-if-stale.ts";
import { requireServers } from "../require-servers.ts";

/** The lists are separated by commas. "all" or undefined selects everything. */
export interface TableOptions {
  readonly versions: readonly string[];
  readonly installations: string;
  readonly accidents: string | undefined;
  readonly interfaces: string | undefined;
  /** How many installations run at a time. */
  readonly concurrency: number;
  readonly verbose: boolean;
}

/** Plays the selected cells, and prints a table for each server version. Returns whether all have passed. */
export async function soakInstallations(options: TableOptions): Promise<boolean> {
  const cells = selectCells(options);
  await requireServers(options.versions);
  buildIfStale();
  process.env.RELIGHT_IS_BUILT = "1";
  const began = Date.now();
  const queue = groupCells(cells);
  const results: CellResult[] = [];
  const playQueue = async (): Promise<void> => {
    for (let group = queue.shift(); group; group = queue.shift()) {
      for (const result of await playCells(group)) {
        results.push(result);
        printResult(result, options.verbose);
      }
    }
  };
  await Promise.all(Array.from({ length: options.concurrency }, playQueue));
  for (const version of options.versions) console.log(`\n${renderTable(version, results)}`);
  const passed = results.filter(hasPassed).length;
  console.log(
    `\n${passed} of ${results.length} accidents were undone in ${Math.round((Date.now() - began) / 1_000)} s`,
  );
  return passed === results.length;
}

function selectCells(options: TableOptions): Cell[] {
  const installations = selectKinds("--installation", options.installations, installationKinds);
  const accidents = selectKinds("--accident", options.accidents, accidentKinds);
  const interfaces = selectKinds("--via", options.interfaces, interfaceKinds);
  return options.versions.flatMap((version) =>
    installations.flatMap((installation) =>
      accidents.flatMap((accident) => interfaces.map((via) => ({ version, installation, accident, via }))),
    ),
  );
}

function selectKinds<Kind extends string>(
  flag: string,
  list: string | undefined,
  kinds: readonly Kind[],
): readonly Kind[] {
  if (list === undefined || list === "all") return kinds;
  const names = new Set(list.split(","));
  const selected = kinds.filter((kind) => names.has(kind));
  if (selected.length === names.size) return selected;
  console.error(`${flag} takes "all" or a list of: ${kinds.join(", ")}`);
  process.exit(2);
}

const hasPassed = ({ faults }: CellResult): boolean => faults.length === 0;

function printResult(result: CellResult, verbose: boolean): void {
  const { version, installation, accident, via } = result.cell;
  if (hasPassed(result) && !verbose) return;
  console.log(`${hasPassed(result) ? "ok    " : "FAILED"} ${installation}, ${accident}, ${via}, on ${version}`);
  for (const line of [...result.transcript, ...result.faults.map((fault) => `FAULT ${fault}`)])
    console.log(`         ${line}`);
  if (hasPassed(result)) return;
  const flags = `--installation ${installation} --accident ${accident} --via ${via} --server-version ${version}`;
  console.log(`         repeat it with: npm run soak -- accidents ${flags}`);
}

function renderTable(version: string, allResults: readonly CellResult[]): string {
  const results = allResults.filter(({ cell }) => cell.version === version);
  const renderEntry = (installation: string, accident: string): string => {
    const played = results.filter(({ cell }) => cell.installation === installation && cell.accident === accident);
    const failed = played.filter((result) => !hasPassed(result));
    if (played.length === 0) return "-";
    if (failed.length > 0) return `FAIL ${failed.length}/${played.length}`;
    if (played.some(({ hasLostMirror }) => hasLostMirror)) return "ok, mirror";
    return played.some(({ hasManualChecks }) => hasManualChecks) ? "ok, check" : "ok";
  };
  const rows = [
    [version, ...accidentKinds],
    ...installationKinds.map((kind) => [kind, ...accidentKinds.map((accident) => renderEntry(kind, accident))]),
  ];
  const widths = [10, ...accidentKinds.map((accident) => Math.max(accident.length, "ok, mirror".length) + 2)];
  return rows
    .map((row) =>
      row
        .map((entry, column) => entry.padEnd(widths[column] ?? 0))
        .join("")
        .trimEnd(),
    )
    .join("\n");
}
