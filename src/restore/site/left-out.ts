import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { asPresent, observedAt } from "../../repository/snapshots/snapshot.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { newestTime } from "../../time/newest-time.ts";
import { movedStreams } from "./lost-with-site.ts";
import type { AccountMap } from "./map-accounts.ts";
import type { PlannedStream, Remainder, SitePlan } from "./site-plan.ts";
import type { SiteRun } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

export interface Finding extends Omit<Remainder, "about"> {
  readonly about: string;
}

export const each = (names: readonly string[], finding: Omit<Finding, "about">): Finding[] =>
  names.map((about) => ({ ...finding, about }));

interface Planned {
  readonly plan: SitePlan;
  readonly streams: ReadonlyMap<string, SiteStream>;
  readonly map: AccountMap;
  /** Deleted streams that a merge would bring back, if they had a place. */
  readonly crowdedOut: readonly PlannedStream[];
}

/** A longer command would be hard to read. */
const maxNamed = 20;

/** What the old site had, and a plan does not bring back. */
export function findSiteOmissions(run: SiteRun, planned: Planned): Finding[] {
  const { backup } = run.options;
  const { accountMap = [] } = run.choices;
  const { neverBackedUp = [], gone = [], superseded = [] } = backup;
  const names = new AccountNames(backup.record?.accounts ?? backup.accounts);
  const nameOf = (key: string): string => {
    const slash = key.lastIndexOf("/");
    return names.inText(`${planned.map.placeOf(key.slice(0, slash)).name}${key.slice(slash)}`);
  };
  const lost = new Set(backup.lost ? lostKeys(run, planned) : []);
  const usesPattern = lost.size > maxNamed;
  const named = usesPattern ? ["*/*"] : [...lost].map((key) => names.inText(key)).sort();
  const exclude = usesPattern ? (backup.excluded?.patterns ?? []) : [];
  const typed = [
    ...accountMap.flatMap((pair) => [Flag.mapAccount, pair.join("=")]),
    ...exclude.flatMap((pattern) => [Flag.exclude, pattern]),
  ];
  const merge = shellCommand`relight restore latest ${named} --all-accounts --if-exists merge ${{ typed }}`;
  const deleted = gone.map(keyOf).filter((key) => !lost.has(key));
  const meant = new Set(backup.accounts.map(({ id }) => id));
  const isOfDeletedAccount = (key: string): boolean =>
    backup.record !== undefined && !meant.has(splitIdentity(key.slice(0, key.lastIndexOf("/"))).account);
  return [
    ...each([...lost].map(nameOf), {
      code: "lost",
      text: "older messages are not restored because they were lost before the latest backup",
      hint: `Restore the lost messages and keep the newer messages: ${merge}`,
    }),
    ...each(neverBackedUp.map(nameOf), {
      code: "no-backup",
      text: "the stream existed on the original site but is not in any backup",
    }),
    ...each(deleted.map(nameOf), {
      code: "gone",
      text: "skipped because the stream was deleted before the latest backup",
      hint: `To restore a deleted stream, specify its name after the snapshot argument. To restore many, specify an earlier time.${
        deleted.some(isOfDeletedAccount)
          ? " This also restores deleted accounts, whose users can then log in again."
          : ""
      }`,
    }),
    ...superseded.map(({ entry, by }): Finding => {
      const { takenAt, stream } = entry;
      const beside = shellCommand`relight restore ${takenAt} ${names.inText(keyOf(entry))} --as ${`${stream}_OLD`}`;
      return {
        code: "gone",
        about: nameOf(keyOf(entry)),
        text: `skipped because the stream was deleted and the newer stream ${by} uses its subjects`,
        hint: `Restore the messages into a separate stream that listens on no subjects: ${beside}`,
      };
    }),
    ...planned.crowdedOut.map(({ name, refusals }): Finding => {
      const text = `skipped because the stream was deleted and no longer fits on the site: ${refusals[0]?.text}`;
      return { code: "gone", about: name, text };
    }),
  ];
}

/** The losses that `latest` leaves as they are, if they came with the loss of the site, or on the servers that run now. */
function lostKeys(run: SiteRun, { plan, streams }: Planned): string[] {
  const { backup, continues } = run.options;
  const { ifExists } = run.choices;
  const withSite = new Set(backup.lost);
  const domainOf = (key: string): string | null => splitIdentity(key.slice(0, key.lastIndexOf("/"))).domain;
  const lostDomains = new Set([...withSite].map(domainOf));
  // A stream that is there shows that backups were made of these servers, since it was last restored.
  const backedUpSince = new Map<string | null, string>();
  const meant = plan.streams.map(({ key }) => streams.get(key) as SiteStream);
  const moved = movedStreams(
    [...(backup.gone ?? []), ...meant.map(({ states }) => (states[0] as StreamState).entry)],
    meant.flatMap((one) => run.restoresOf(one)),
  );
  const losses = (backup.gone ?? [])
    .filter((entry) => !moved.has(keyOf(entry)))
    .map((entry) => ({ key: keyOf(entry), at: observedAt(entry) }));
  for (const { key, action } of plan.streams) {
    const stream = streams.get(key) as SiteStream;
    const { entry } = stream.states[0] as StreamState;
    const restores = run.restoresOf(stream);
    const [open] = ifExists === "merge" ? [] : unreleasedLosses([asPresent(entry)], restores);
    if (open) losses.push({ key, at: open.backups[0] });
    const domain = domainOf(key);
    const since = newestTime(restores.map(({ at }) => at));
    if (action !== "back" || continues || lostDomains.has(domain)) continue;
    if (since <= (backedUpSince.get(domain) ?? since)) backedUpSince.set(domain, since);
  }
  return losses.flatMap(({ key, at }) =>
    withSite.has(key) || at > (backedUpSince.get(domainOf(key)) ?? at) ? key : [],
  );
}
