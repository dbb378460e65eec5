// A preload for Relight's processes that lets days pass. SIMULATED_JUMPS is a JSON list of `[realMs, offsetMs]`: from
// that real time on, the clock is that far ahead. File times follow, because a directory repository is its own clock.
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";

let parsedFrom: string | undefined;
let jumps: readonly (readonly [number, number])[] = [];

/** Reads the variable at each call, because a shared process runs the commands of several histories. */
function shifted(realMs: number): number {
  if (parsedFrom !== process.env.SIMULATED_JUMPS) {
    parsedFrom = process.env.SIMULATED_JUMPS;
    jumps = JSON.parse(parsedFrom ?? "[]");
  }
  return realMs + (jumps.findLast(([fromMs]) => fromMs <= realMs)?.[1] ?? 0);
}

const RealDate = Date;
const now = (): number => shifted(RealDate.now());
globalThis.Date = new Proxy(RealDate, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget),
  get: (target, property) => (property === "now" ? now : Reflect.get(target, property)),
});

const realStat = fs.stat;
fs.stat = (async (...args: Parameters<typeof realStat>) => {
  const stats = await realStat(...args);
  if (typeof stats?.mtimeMs !== "number") return stats;
  const mtimeMs = shifted(stats.mtimeMs);
  return Object.defineProperties(stats, { mtimeMs: { value: mtimeMs }, mtime: { value: new RealDate(mtimeMs) } });
}) as typeof realStat;
syncBuiltinESMExports();
