import type { Disaster, Mistake } from "./round.ts";

/**
 * The longest wait of a run that would otherwise wait for minutes, for a server that was not declared gone or returned
 * too early.
 */
export const shortWait = "15s";

export interface Words {
  readonly backups: readonly string[];
  readonly mistake?: Mistake | null;
  /** ACCOUNT/STREAM */
  readonly release?: readonly string[];
  readonly restore?: readonly string[];
  readonly accept?: readonly string[];
  readonly wait?: string;
}

/** The flags that a person adds to `relight cluster apply` after a disaster, including this run's mistake. */
export function applyFlags(
  { losses, withoutSpare }: Pick<Disaster, "losses" | "withoutSpare">,
  { backups, mistake = null, release = [], restore = [], accept = [], wait = "8m" }: Words,
): readonly string[] {
  const gone = losses.filter(({ returns }) => !returns).map(({ server }) => server);
  const servers = mistake === "unknown-server" ? ["n9"] : gone;
  const directories = mistake === "no-directory" ? ["no-such-directory"] : backups;
  const flags: [name: string, values: readonly string[]][] = [
    ["--gone", mistake === "not-gone" ? [] : servers],
    ["--backups", mistake === "no-backups" ? [] : directories],
    ["--allow-loss", release],
    ["--restore", restore],
    ["--accept", accept],
    ["--wait", [mistake === "not-gone" ? shortWait : wait]],
  ];
  const given = flags.flatMap(([name, values]) => (values.length > 0 ? [name, ...values] : []));
  return [...given, ...(withoutSpare ? ["--without-spare"] : []), "--yes"];
}
