import type { Dice } from "../trials/dice.ts";
import { isBucket, isCopy, keepsEveryMessage, type Setup, type Step, streamKey } from "./history.ts";

/**
 * Lets two or three accidents hit one stream before a recovery. A rollback revives what workers or a limit removed since
 * the copy of the disks, so the live stream can have messages from before those of its last backup.
 *
 * A long series has three to five. It adds accidents of the whole site, and whole or partial recoveries in between. Empty if no stream fits.
 */
export function planSeries(
  dice: Dice,
  { streams, topology }: Setup,
  { isLong = false }: { readonly isLong?: boolean | undefined },
): readonly Step[] {
  const candidates = streams.filter((stream) => !isBucket(stream) && !isCopy(stream) && !stream.isLarge);
  if (candidates.length === 0) return [];
  const spec = dice.pick(candidates);
  const stream = streamKey(spec);
  const mayKeepSome = spec.kind === "limits" && keepsEveryMessage(spec);
  const removals: Step[] = [
    { do: "purge", stream },
    { do: "delete", stream },
    ...(mayKeepSome ? [{ do: "purge", stream, keep: 4 } as const] : []),
  ];
  const start: Step = { do: "start-application" };
  const backup: Step = { do: "backup" };
  const use = (): Step[] => [
    { do: "publish", stream, count: dice.between(5, 35) },
    ...(dice.chance(50) ? [{ do: "work", stream, pick: dice.between(0, 11), count: 10 } as const] : []),
  ];
  const strike = (blow: () => Step): Step[] => [backup, blow(), start, ...(dice.chance(80) ? use() : [])];
  const recovery = (): Step => ({ do: "recover", via: dice.pick(["alarms", "undo", "merge", "snapshot"] as const) });
  const streamAccident = (): Step[] => {
    if (topology === "cluster" || !dice.chance(50)) return strike(() => dice.pick(removals));
    return [{ do: "copy-disks" }, start, ...use(), ...strike(() => ({ do: "rollback" }))];
  };

  const planned = new Set<Step["do"]>();
  const siteAccident = (): Step[] => {
    const disk = planned.has("lose-disk") ? "disk-returns" : "lose-disk";
    const action = dice.pick([
      disk,
      disk,
      disk,
      "lose-packs",
      ...(topology === "single" ? (["rename-account"] as const) : []),
      // The earlier copy of the disks is from before the accidents since.
      ...(planned.has("copy-disks") ? (["rollback"] as const) : []),
    ] as const);
    return strike(() => (action === "lose-disk" ? { do: action, pick: 0 } : { do: action }));
  };
  const anyAccident = (_: unknown, index: number): Step[] => {
    const merge: Step = dice.chance(35) ? { do: "recover", via: "partial-merge", stream } : recovery();
    const earlyRecovery = index > 0 && dice.chance(30) ? [backup, merge, ...use()] : [];
    const isOfSite = topology !== "cluster" && dice.chance(planned.has("lose-disk") ? 60 : 40);
    const steps = isOfSite ? siteAccident() : streamAccident();
    for (const step of steps) planned.add(step.do);
    return [...earlyRecovery, ...steps];
  };

  const accidents = isLong
    ? Array.from({ length: dice.between(3, 5) }, anyAccident)
    : Array.from({ length: dice.pick([2, 2, 3]) }, streamAccident);
  const lastRecovery = recovery();
  return [start, ...use(), ...accidents.flat(), backup, lastRecovery];
}
