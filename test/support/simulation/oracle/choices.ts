import type { Finding } from "./stream-ledger.ts";

/** What one interface plans for a stream. A field is undefined if its plan does not say. */
export interface Choice {
  /** The time of the last backup before the loss; RFC 3339, or its beginning if the plan shows only seconds. */
  readonly backup?: string | undefined;
  readonly returning?: number | undefined;
}

/** Compares the choice of each interface with that of `undo`. Pure. */
export function judgeChoices({
  undo,
  ...others
}: { readonly undo: Choice } & Readonly<Record<string, Choice | undefined>>): Finding[] {
  const texts: string[] = [];
  for (const [name, { backup, returning } = {}] of Object.entries(others)) {
    if (backup !== undefined && undo.backup?.startsWith(backup) === false)
      texts.push(`undo takes the backup of ${undo.backup}, and ${name} that of ${backup}`);
    if (returning !== undefined && undo.returning !== undefined && returning !== undo.returning)
      texts.push(`undo restores ${undo.returning} messages, and ${name} ${returning}`);
  }
  return texts.map((text) => ({ invariant: 4, code: "interfaces-differ", text }));
}

/** A run that `snapshots` lists for a stream. `content`: what the servers had then, if the history has looked. */
export interface Run {
  readonly id: string;
  readonly finished: string;
  readonly content: string | undefined;
}

/** A backup is not the last one before a loss if the next run still saw the same stream. `runs`: oldest first. Pure. */
export function judgeLastBackup(time: string, runs: readonly Run[]): Finding[] {
  const [named, next] = runs.filter(({ finished }) => finished >= time);
  if (named?.content === undefined || named.content !== next?.content) return [];
  const text = `the last backup before the loss is given as ${time}, but snapshot ${next.id} has the same messages`;
  return [{ invariant: 4, code: "not-last-backup", text }];
}
