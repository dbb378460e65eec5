import type { DetailLevel } from "../../restore/merge/report/plan-lines.ts";

let level: DetailLevel = "brief";

/** How much the plans and results of the running command show. */
export const detailLevel = (): DetailLevel => level;

export function setDetailLevel(next: DetailLevel): void {
  level = next;
}
