import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Installation } from "./installation.ts";
import { timeOfSnapshot } from "./oracle/retention-model.ts";

interface Log {
  readonly entries: readonly { readonly kind: string; readonly snapshots: readonly string[] }[];
}

interface Report {
  readonly streams: readonly {
    readonly account: string;
    readonly stream: string;
    readonly rpo: { readonly gaps: readonly { readonly from: string; readonly until: string }[] };
  }[];
}

/** Checks `log` and `report` on a clone of the main repository against the backups that the history has seen. */
export async function checkEvidence(installation: Installation, clone: string): Promise<void> {
  const { relight, agent } = installation.parts;
  const { backups } = installation;
  const [first] = backups;
  if (!first) return;
  const files = new Set(await readdir(join(clone, "snapshots")));
  const log = await relight.run<Log>(["log", "--repository", clone], { isQuiet: true });
  const logged = new Set(log.summary.entries?.flatMap(({ kind, snapshots }) => (kind === "forget" ? snapshots : [])));
  const unlogged = backups.map(({ snapshot }) => snapshot).filter((id) => !files.has(id) && !logged.has(id));
  if (log.code !== 0 || unlogged.length > 0)
    installation.report([{ invariant: 4, code: "unlogged-deletion", text: `${unlogged.join(", ")}: ${log.brief}` }]);

  // An agent's RPO can be shorter than a backup takes.
  if (agent) return;
  const since = new Date(timeOfSnapshot(first.snapshot) - 1_000).toISOString();
  const report = await relight.run<Report>(["report", "--since", since, "--repository", clone], { isQuiet: true });
  const gaps = new Map(report.summary.streams?.map(({ account, stream, rpo }) => [`${account}/${stream}`, rpo.gaps]));
  const overlooked = backups.flatMap(({ snapshot, world, addresses }) => {
    const after = new Date(timeOfSnapshot(snapshot) + 1).toISOString();
    const isInGap = (address: string): boolean =>
      gaps.get(address)?.some(({ from, until }) => from <= after && after < until) ?? true;
    return [...addresses].flatMap(([key, address]) =>
      world.has(key) && isInGap(address) ? `${address} in ${snapshot}` : [],
    );
  });
  if (overlooked.length > 0)
    installation.report([
      { invariant: 4, code: "backup-unreported", text: `${overlooked.join(", ")}: ${report.brief}` },
    ]);
}
