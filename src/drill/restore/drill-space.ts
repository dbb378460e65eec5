import { statfs } from "node:fs/promises";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { sizeIn } from "../../text/size.ts";
import { formatBytes, shortNameList } from "../../text/text.ts";
import type { DrillPlan } from "./plan-drill.ts";

/** What a drill may use, in bytes. */
export interface DrillRoom {
  readonly directory: string;
  readonly free: number;
  /** A pod sees the free space of its node, and not the limit of its volume. */
  readonly budget: number;
  readonly memory: number;
}

/** The default budget is $RELIGHT_DRILL_SPACE. Throws FILE_SYSTEM, and USAGE if that is no size. */
export async function findDrillSpace(directory: string, budget: number | undefined): Promise<DrillRoom> {
  const { bavail, bsize } = await statfs(directory).catch(
    fileSystemFailure(`cannot check the free disk space in ${directory}`),
  );
  return {
    directory,
    free: bavail * bsize,
    budget: budget ?? usualBudget(),
    memory: process.constrainedMemory() || Number.POSITIVE_INFINITY,
  };
}

function usualBudget(text = process.env.RELIGHT_DRILL_SPACE): number {
  const budget = text ? sizeIn(text) : Number.POSITIVE_INFINITY;
  if (budget !== undefined) return budget;
  throw new RelightError("USAGE", `invalid size "${text}" in RELIGHT_DRILL_SPACE`, {
    hint: "Specify a size such as 10GiB.",
  });
}

/** The other half is for Relight, and for what the server needs beside the messages. */
const usableMemory = ({ memory }: DrillRoom): number => memory / 2;

/** Pure. */
export const fitsInto = ({ bytes, memoryBytes }: DrillPlan, room: DrillRoom): boolean =>
  bytes <= Math.min(room.budget, room.free) && memoryBytes <= usableMemory(room);

/** Throws FILE_SYSTEM if the drill does not fit. `advice` is added to the hint. Pure. */
export function checkDrillSpace({ batches, bytes, memoryBytes }: DrillPlan, room: DrillRoom, advice = ""): void {
  const { directory, free, budget, memory } = room;
  const streams = batches.flat().map(({ record }) => keyOf(record));
  const refuse = (needs: string, hint: string): never => {
    const part = batches[0]?.[0]?.firstSequence === undefined ? "" : "the newest messages of ";
    throw new RelightError("FILE_SYSTEM", `restore-testing ${part}${shortNameList(streams, 3)} requires ${needs}`, {
      hint: `${hint} ${advice}`.trim(),
    });
  };
  const space = `up to ${formatBytes(bytes)} in ${directory}`;
  if (bytes > budget) {
    const hint = `Raise the limit with ${Flag.maxSpace}, RELIGHT_DRILL_SPACE or drill.space in the configuration file.`;
    refuse(`${space}, but the limit is ${formatBytes(budget)}`, hint);
  }
  if (bytes > free)
    refuse(`${space}, but only ${formatBytes(free)} is free`, "Set TMPDIR to a directory with more disk space.");
  if (memoryBytes > usableMemory(room)) {
    const needs = `${formatBytes(2 * memoryBytes)} of memory, but the limit is ${formatBytes(memory)}`;
    refuse(needs, "Raise the memory limit of the container or service.");
  }
}
