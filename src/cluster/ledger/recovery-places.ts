/** The files beside a ledger that a recovery uses by default. */
export interface RecoveryPlaces {
  readonly audit: string;
  readonly newBackups: string;
  /** Copies of backups from a repository, until they are restored. */
  readonly fetched: string;
  /** Held while a recovery runs. */
  readonly lock: string;
}

/**
 * For "clusters/prod.json": "clusters/prod.audit.jsonl", "clusters/prod.backups" and so on. Pure.
 */
export function recoveryPlaces(ledger: string): RecoveryPlaces {
  const front = ledger.replace(/\.json$/, "");
  return {
    audit: `${front}.audit.jsonl`,
    newBackups: `${front}.backups`,
    fetched: `${front}.fetched`,
    lock: `${front}.apply.lock`,
  };
}
