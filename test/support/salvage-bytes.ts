import { ArchiveInspector, type ArchiveReport } from "../../src/formats/archive/archive-inspector.ts";
import { ArchiveSalvage } from "../../src/formats/salvage/archive-salvage.ts";
import type { SalvageKnowledge, SalvageReport } from "../../src/formats/salvage/salvage-report.ts";
import { join } from "./test-archive.ts";

/** The result of salvaging an archive's bytes. */
export interface SalvagedBytes {
  readonly salvage: SalvageReport;
  /** The report on the new archive, which was read back like any other. */
  readonly report: ArchiveReport;
  readonly repaired: Uint8Array;
}

/** Salvages an archive that is read in pieces of `pieceBytes`. */
export function salvageBytes(
  archive: Uint8Array,
  knowledge: SalvageKnowledge = {},
  pieceBytes = 64 * 1024,
): SalvagedBytes {
  const pieces: Uint8Array[] = [];
  const salvaging = new ArchiveSalvage(knowledge, (piece) => void pieces.push(piece.slice()));
  for (let at = 0; at < archive.length; at += pieceBytes) salvaging.push(archive.subarray(at, at + pieceBytes));
  const salvage = salvaging.end();
  const repaired = join(pieces);
  const inspector = new ArchiveInspector();
  inspector.push(repaired);
  return { salvage, report: inspector.end(), repaired };
}
