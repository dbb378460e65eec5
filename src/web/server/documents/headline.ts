import { shellCommand } from "../../../hints/shell-command.ts";
import type { Alarm } from "../../../maintenance/overview/alarm.ts";
import type { Outage } from "../../../maintenance/overview/outage.ts";
import type { OverviewTotal } from "../../../maintenance/overview/overview.ts";
import type { KnownSite } from "../../../repository/known-site.ts";
import { countText, groupDigits, shortNameList, timeText } from "../../../text/text.ts";
import { dayWords, spanText } from "../../../time/duration.ts";
import type { Notice, ShardRow } from "../api.ts";
import { titleOf, unreadableTitle } from "./problems.ts";

export interface HeadlineFacts {
  readonly now: Date;
  /** Worst first. */
  readonly alarms: readonly Pick<Alarm, "id" | "kind" | "account" | "accountName" | "stream">[];
  readonly isUnreadable?: boolean;
  readonly outage?: Outage | undefined;
  /** Faults of the cluster that have no alarm yet. */
  readonly clusterFaults?: readonly Notice[];
  readonly total: OverviewTotal | null;
  /** Streams with which nothing is wrong. */
  readonly safe: number;
  /** Streams that wait for their first backup. `total` does not count them. */
  readonly withoutBackup?: readonly string[];
  /** How many streams exist only in the repository. */
  readonly deleted?: number;
  /** A verification or a drill has found a backup that does not restore. */
  readonly mayNotRestore?: boolean;
  /** Accounts and servers that the last backup could not read, and whether an alarm or a refusal says so. */
  readonly unseen?: readonly { readonly name: string; readonly isTold: boolean }[];
  /** Streams that the last backup reached but had no safe way to read, and that no alarm is about. */
  readonly refused?: readonly { readonly name: string; readonly text: string; readonly hint: string }[];
  /** Streams whose last backup is from before `site move`, so that nothing has compared the new servers with it. */
  readonly uncompared?: readonly string[];
  /** Names in `include` that match no known stream. */
  readonly unmatched?: readonly string[];
  /** Streams of restores that have not ended, and that no alarm is about. Only the servers know whether those are alive. */
  readonly restoring?: readonly string[];
  /** Shards that do not run. */
  readonly stopped?: readonly Pick<ShardRow, "shard" | "state">[];
}

/**
 * The page's first words: the worst that is wrong, or that nothing is, and what a disaster would cost now. A sentence
 * each. The alarms have the details and the advice. Pure.
 */
export function headline(facts: HeadlineFacts): readonly string[] {
  const {
    now,
    alarms,
    total,
    safe,
    withoutBackup = [],
    deleted = 0,
    mayNotRestore = false,
    stopped = [],
    unseen = [],
    refused = [],
    unmatched = [],
    uncompared = [],
    clusterFaults = [],
  } = facts;
  if (facts.isUnreadable) return [unreadableTitle, "The status shown may be out of date."];
  const [worst] = alarms;
  const isWhole = !facts.outage && [withoutBackup, stopped, unseen, refused, unmatched, uncompared].flat().length === 0;
  if (!worst && !total && isWhole) {
    return deleted > 0
      ? [
          "All backed-up streams have been deleted from the servers.",
          "Each stream can be restored from its last backup.",
        ]
      : ["The repository has no backups yet.", "To create the first backup, run: relight backup"];
  }
  // "Protected" would be read as a word about the whole site, and about backups that their bucket will delete.
  const good = isWhole && !alarms.some(({ kind }) => kind === "expiring") ? "protected" : "backed up on schedule";
  return [
    ...(worst ? [titleOf(worst, alarms)] : []),
    ...clusterFaults.map(({ title }) => title),
    ...[...outageNotices(facts), ...moveNotices(facts), ...refusalNotices(facts)].flatMap(({ title, text, hint }) => [
      title,
      text,
      hint,
    ]),
    ...coverageNotices(facts).flatMap(({ title, text }) => (text ? [title, text] : [title])),
    ...(total && safe > 0 ? [`${counted(safe, "stream is", "streams are")} ${good}.`] : []),
    ...(total && !totalCaveat(facts) ? costOf(total, now) : []),
    ...(mayNotRestore ? ["Some backed-up messages may not be restorable."] : []),
    ...restoreNotices(facts).flatMap(({ title, hint }) => [title, hint]),
  ];
}

/** The problems in the headline that raise no alarm. Pure. */
export const listNotices = (facts: HeadlineFacts): readonly Notice[] =>
  facts.isUnreadable
    ? []
    : [
        ...(facts.clusterFaults ?? []),
        ...outageNotices(facts),
        ...moveNotices(facts),
        ...refusalNotices(facts),
        ...coverageNotices(facts),
        ...restoreNotices(facts),
      ];

/** Why the totals may understate the RPO and the RTO. Undefined if they are reliable. Pure. */
export function totalCaveat({ isUnreadable, mayNotRestore, withoutBackup, unseen }: HeadlineFacts): string | undefined {
  if (isUnreadable) return "Repository unreadable";
  if (mayNotRestore) return "A backup may not restore";
  if (withoutBackup?.length) return "Some streams have no backup";
  return unseen?.length ? "Last backup incomplete" : undefined;
}

function outageNotices({ outage }: HeadlineFacts): readonly (Notice & { readonly text: string })[] {
  if (!outage) return [];
  return [
    {
      title: "NATS is unreachable.",
      text: `No server has responded to the agent since ${timeText(outage.since)}. Cause: ${outage.cause}.`,
      hint: "Check the servers and the network. Backups will resume automatically.",
    },
  ];
}

function moveNotices({ uncompared = [] }: HeadlineFacts): readonly (Notice & { readonly text: string })[] {
  if (uncompared.length === 0) return [];
  return [
    {
      title: `${counted(uncompared.length, "stream has", "streams have")} not been backed up since the site moved.`,
      text: `Not checked for data loss: ${shortNameList(uncompared)}.`,
      hint: "Run a backup, or wait for the next scheduled one.",
    },
  ];
}

/** Streams with the same remedy share a notice, which quotes the first one's error. */
function refusalNotices({
  refused = [],
  unmatched = [],
}: HeadlineFacts): readonly (Notice & { readonly text: string })[] {
  const notices = Array.from(
    Map.groupBy(refused, ({ hint }) => hint),
    ([hint, streams]) => ({
      title: `Cannot back up ${shortNameList(streams.map(({ name }) => name))}.`,
      text: `Cause: ${streams[0]?.text}.`,
      hint,
    }),
  );
  if (unmatched.length > 0) {
    notices.push({
      title: `No backup found for ${shortNameList(unmatched)}.`,
      text: `The configuration file lists ${unmatched.length > 1 ? "these names" : "this name"} under \`include\`.`,
      hint: "Check the spelling with: relight agent --check",
    });
  }
  return notices;
}

function coverageNotices({ stopped = [], unseen = [], withoutBackup = [] }: HeadlineFacts): readonly Notice[] {
  const notices: Notice[] = [];
  const shards = stopped.filter(({ state }) => state !== "wrong").map(({ shard }) => shard);
  if (shards.length > 0) {
    const subject = shards.length > 1 ? `Shards ${shortNameList(shards)} are` : `Shard ${shards[0]} is`;
    notices.push({ title: `${subject} not running.`, hint: "Start the agent of each shard, and check its logs." });
  }
  const unreached = unseen.filter(({ isTold }) => !isTold).map(({ name }) => name);
  if (unreached.length > 0) {
    notices.push({
      title: "The last backup was incomplete.",
      text: `Could not reach ${shortNameList(unreached.sort())}.`,
      hint: `To see the error, run: ${shellCommand`relight snapshots`}`,
    });
  }
  if (withoutBackup.length > 0) {
    notices.push({
      title: `${counted(withoutBackup.length, "stream has", "streams have")} no backup yet.`,
      text: `Unprotected: ${shortNameList(withoutBackup)}.`,
      hint: "Wait for the next backup. If a stream is still unprotected, check that the configuration includes its account.",
    });
  }
  return notices;
}

/** For a site whose backups a person's decision has ended. Pure. */
export const retiredHeadline = ({ name, ended }: KnownSite): readonly string[] => [
  ended
    ? `Site ${name} is no longer backed up, because its servers now belong to another site.`
    : `Site ${name} has not been backed up since its conflict with another site was resolved.`,
  "No further backups are expected. Existing snapshots are kept until the site is removed.",
];

function restoreNotices({ restoring: streams = [] }: HeadlineFacts): readonly Notice[] {
  if (streams.length === 0) return [];
  const command = shellCommand`relight undo ${streams.length > 1 ? undefined : streams[0]}`;
  const advice = streams.length > 1 ? "list the recovery steps" : "resume it";
  return [
    {
      title: `A restore of ${shortNameList(streams)} has not finished yet.`,
      hint: `If the restore was interrupted, ${advice} with: ${command}`,
    },
  ];
}

function costOf(total: OverviewTotal, now: Date): readonly string[] {
  const { lossMs, restoreMs, provenAt, partlyDrilled, oldTestedBackupAt } = total;
  const atRisk = `Data at risk: the last ${spanWords(lossMs)} of messages.`;
  if (restoreMs === null) return [atRisk, "Estimated restore time: unknown until all streams are restore-tested."];
  const estimate = `Estimated restore time: ${spanWords(restoreMs)}`;
  const caveats: string[] = [];
  if (partlyDrilled)
    caveats.push(
      `Drills restored only the newest messages of ${countText(partlyDrilled, "stream")} and verified the rest.`,
    );
  if (oldTestedBackupAt)
    caveats.push(`Restore-tested only with a backup from ${dayWords(new Date(oldTestedBackupAt), now)}.`);
  if (caveats.length > 0) return [atRisk, `${estimate}.`, ...caveats];
  const tested = provenAt === null ? "" : ` (restore-tested ${dayWords(new Date(provenAt), now)})`;
  return [atRisk, `${estimate}${tested}.`];
}

const counted = (count: number, one: string, several: string): string =>
  `${groupDigits(count)} ${count === 1 ? one : several}`;

const spanWords = (ms: number): string => spanText(ms, { roundUp: true, inWords: true });
