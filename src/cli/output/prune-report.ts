import { Flag } from "../../hints/flag.ts";
import type { PruneResult } from "../../repository/retention/prune.ts";
import type { PackCount, TrimResult } from "../../repository/retention/trim-result.ts";
import { countText, formatBytes } from "../../text/text.ts";

const sizeText = ({ packs, bytes }: PackCount): string => `${countText(packs, "pack")}, ${formatBytes(bytes)}`;

/** The last line totals the space that a later prune will free, in unused and in partially used packs. */
export function renderPruneResult(result: PruneResult, dryRun = false): string {
  const { kept, deleted, noted, locked, trimmed, renewedLocks } = result;
  const freedBytes = deleted.bytes + (trimmed?.freed.bytes ?? 0);
  const pendingBytes = noted.bytes + (trimmed?.pending.bytes ?? 0);
  const lines = [
    `In use: ${sizeText(kept)}`,
    `${dryRun ? "Would delete" : "Deleted"}: ${sizeText(deleted)}`,
    noted.packs > 0 && `Pending deletion: ${sizeText(noted)}`,
    locked.packs > 0 && `Failed to delete: ${sizeText(locked)} (locked or permission denied)`,
    ...(trimmed ? trimLines(trimmed, dryRun) : []),
    renewedLocks > 0 && `Locks renewed: ${countText(renewedLocks, "object")}`,
    trimmed && `${dryRun ? "Would free in total" : "Total freed"}: ${formatBytes(freedBytes)}`,
    pendingBytes > 0 && `Prune again after the grace period to free ${formatBytes(pendingBytes)}.`,
  ];
  return `${lines.filter(Boolean).join("\n")}\n`;
}

function trimLines({ freed, pending, locked, deferred, writtenBytes }: TrimResult, dryRun: boolean): readonly string[] {
  const rows = [
    [dryRun ? "Would free" : "Freed", freed],
    ["Pending deletion", pending],
    ["Locked", locked],
    ["Not repacked yet", deferred],
  ] as const;
  const lines = rows.filter(([, { packs }]) => packs > 0).map(([label, count]) => `  ${label}: ${sizeText(count)}`);
  if (lines.length === 0) return [];
  if (writtenBytes > 0) lines.push(`  Repacked data: ${formatBytes(writtenBytes)}`);
  if (deferred.packs > 0) lines.push(`   hint: Run prune again, or raise ${Flag.maxRepackSize}.`);
  return ["Unused data in partly used packs:", ...lines];
}
