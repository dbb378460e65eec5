import { copyReport, type RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { spanText } from "../../../time/duration.ts";
import type { AlarmRow, CopyRow } from "../api.ts";

/** The further repositories that the agent copies to. Pure. */
export function copyRows(
  { newest }: Pick<RepositoryFacts, "newest">,
  alarms: readonly Pick<AlarmRow, "id" | "state">[],
  now: Date,
): readonly CopyRow[] {
  return (newest.targets?.content.copies ?? []).map(({ name, place }) => {
    const { newestAt } = copyReport(newest, { name, place });
    const ids = [`no-copy ${name}`, `damaged copy ${name}`, `no-locks the copy ${name}`, `expiring the copy ${name}`];
    const state = alarms.find(({ id }) => ids.includes(id))?.state ?? (newestAt === null ? "late" : "safe");
    // The age of its newest backup is what a disaster would cost, however recently a run has ended.
    const age = newestAt && spanText(Math.max(0, now.getTime() - Date.parse(newestAt)), { inWords: true });
    const text = age
      ? `Off-site copy ${place}: the latest backup is ${age} old.`
      : `Off-site copy ${place}: no backups yet.`;
    return { name, place, newestAt, state, text };
  });
}
