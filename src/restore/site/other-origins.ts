import { Flag } from "../../hints/flag.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import type { PlannedWithDemand } from "./plan-streams.ts";
import type { SiteStream } from "./site-streams.ts";

/**
 * A restored copy continues after its last sequence. If another stream has its origin's name, it skips that one's
 * first messages, and a later merge does not bring them.
 */
export const afterOrigin = (origin: SiteStream): Refusal => ({
  code: "origin-exists",
  text: `the stream would miss messages, because its origin ${origin.name} already exists and does not match the backup`,
  hint: `Pass ${Flag.ifExists} merge to restore both the stream and its origin.`,
});

/** Refuses the copies of origins that are refused because they exist, and warns if those are skipped. Pure. */
export function withOtherOrigins(
  all: readonly PlannedWithDemand[],
  streams: ReadonlyMap<string, SiteStream>,
): PlannedWithDemand[] {
  const byKey = new Map(all.map((one) => [one.planned.key, one]));
  const others = all
    .map(({ planned }) => planned)
    .filter(({ action, refusals }) => action === "skip" || refusals.some(({ code }) => code === "exists"));
  for (const { key, action } of others) {
    const origin = streams.get(key) as SiteStream;
    for (const { copy } of origin.copies.filter(({ isCertain }) => isCertain)) {
      const { planned, demand } = byKey.get(copy.key) ?? {};
      if (planned?.action !== "create") continue;
      if (action === "skip") {
        const warning = `the stream may miss the first messages of its origin ${origin.name}, which already exists and does not match the backup`;
        byKey.set(copy.key, { planned: { ...planned, warnings: [...planned.warnings, warning] }, demand });
      } else byKey.set(copy.key, { planned: { ...planned, action: "refuse", refusals: [afterOrigin(origin)] } });
    }
  }
  return [...byKey.values()];
}
