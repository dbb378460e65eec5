import type { StreamRow } from "../../server/api.ts";
import { tableSpan } from "../texts.ts";

interface Props {
  /** null: not known. */
  readonly ms: number | null;
  /** null: nothing is promised. */
  readonly atMostMs: number | null;
  readonly isEstimate?: boolean | undefined;
  /** The time for a restore of the tail. */
  readonly tailMs?: number | undefined;
}

/** A span against what was promised: "4 min", "target 15 min". */
export function Target({ ms, atMostMs, isEstimate, tailMs }: Props) {
  if (ms === null) return <span class="soft">unknown</span>;
  const text = ms === 0 ? "none" : tableSpan(ms);
  const isMissed = atMostMs !== null && ms > atMostMs;
  return (
    <>
      {isMissed ? <strong class="wrong">{text}</strong> : text}
      {isEstimate && <small class="soft"> estimated</small>}
      {atMostMs !== null && ms > 0 && <small class="limit"> target {tableSpan(atMostMs)}</small>}
      {tailMs !== undefined && <small class="tail"> tail only: {tableSpan(tailMs)}</small>}
    </>
  );
}

/** What would be lost now. A deleted stream has already lost whatever came after its last backup. */
export function AtRisk({ row: { isPresent, lossMs, target } }: { readonly row: StreamRow }) {
  return isPresent ? <Target ms={lossMs} atMostMs={target.loseAtMostMs} /> : <span>deleted</span>;
}
