import type { Catalogue } from "../snapshots/catalogue.ts";
import { isDamage, latestEntries } from "../snapshots/latest-entries.ts";
import { packsOf } from "../snapshots/snapshot.ts";
import { listReports, type ReportName, readIntactReport, writeReport } from "./reports.ts";

const damageKind = "damaged-packs";
/** Each report repeats what still matters of the earlier ones. Several are read, because processes can race. */
const recentReports = 8;

interface DamageReport {
  readonly packs: readonly string[];
}

/** The packs that a command has failed to read. Throws the store's errors. */
export async function readDamageLog(catalogue: Catalogue, listed?: readonly ReportName[]): Promise<readonly string[]> {
  const names = (listed ?? (await listReports(catalogue))).filter(({ kind }) => kind === damageKind);
  const reports = await Promise.all(
    names.slice(-recentReports).map((name) => readIntactReport<DamageReport>(catalogue, name)),
  );
  return [...new Set(reports.flatMap((report) => report?.packs ?? []))];
}

/**
 * Records the packs that turn out to be missing or corrupt, so that the next backup does not build on them. A backup
 * builds only on the latest backups, so other packs are left out. That also keeps out the packs that a prune has deleted.
 */
export class DamageLog {
  readonly #openCatalogue: () => Catalogue;
  readonly #recordings = new Map<string, Promise<void>>();
  readonly #pending = new Set<string>();
  #lastWrite: Promise<void> = Promise.resolve();

  /** Its catalogue must not report to this log. A listing can read packs, and would then deadlock on its own recording. */
  constructor(openCatalogue: () => Catalogue) {
    this.#openCatalogue = openCatalogue;
  }

  /** Call it with the error of a read. Never throws: the caller must fail in the same way with read-only access. */
  async record(pack: string, error: unknown): Promise<void> {
    if (!isDamage(error)) return;
    if (!this.#recordings.has(pack)) {
      this.#pending.add(pack);
      this.#lastWrite = this.#lastWrite.then(() => this.#writePending());
      this.#recordings.set(pack, this.#lastWrite);
    }
    await this.#recordings.get(pack);
  }

  async #writePending(): Promise<void> {
    const packs = [...this.#pending];
    this.#pending.clear();
    if (packs.length === 0) return;
    try {
      const catalogue = this.#openCatalogue();
      const inUse = packsOf({ streams: [...(await latestEntries(catalogue)).values()] });
      const known = await readDamageLog(catalogue);
      const added = packs.filter((pack) => inUse.has(pack) && !known.includes(pack));
      if (added.length === 0) return;
      const report: DamageReport = { packs: [...known.filter((pack) => inUse.has(pack)), ...added] };
      await writeReport(catalogue, damageKind, report);
    } catch {
      // In a long-running process, a later read may find the store writable.
      for (const pack of packs) this.#recordings.delete(pack);
    }
  }
}
