import type { AlarmKind } from "../../../maintenance/overview/alarm.ts";
import { incidentText } from "../../../maintenance/overview/incident-text.ts";
import { countText } from "../../../text/text.ts";
import type { AlarmRow, ErrorDocument, PageState } from "../api.ts";

/** Alarms that have one cause, and so need one thing done. */
export interface Problem {
  /** Stays the same while it lasts. */
  readonly id: string;
  readonly state: PageState;
  /** "repository": it cannot be read. Otherwise the kind of the worst alarm. */
  readonly kind: AlarmKind | "repository";
  readonly title: string;
  /** What the alarms say, without the cause. Only a few, so that the advice fits on a phone's screen. */
  readonly details: readonly string[];
  /** What the other alarms say. */
  readonly folded: readonly string[];
  readonly cause: string | undefined;
  readonly hint: string;
  /** When the first alarm began. */
  readonly since: string | undefined;
  /** Set if all of it is about one stream. */
  readonly about: { readonly account: string; readonly stream: string } | undefined;
  /** Set if it is about streams that were lost together. */
  readonly incident?: { readonly id: string; readonly streams: number } | undefined;
  /** Set if all that is missing is the history that a restore of a tail has left out. */
  readonly isTail?: true | undefined;
}

export const unreadableTitle = "The repository cannot be read.";

/** `who`: one stream by its name, or a number of streams. `has` agrees with it. */
const titles: Readonly<Record<AlarmKind, (who: string, has: string) => string>> = {
  history: (who, has) => `${who} ${has} lost data.`,
  consumer: (who) => `A consumer of ${who} skips messages.`,
  site: () => "Somebody has to say which site these servers are.",
  unencrypted: () => "Backups are stored unencrypted.",
  cluster: () => "The cluster is in trouble.",
  damaged: () => "The repository is damaged.",
  unreadable: () => "The store refuses to give out backups.",
  archived: () => "Backups are archived, and must be thawed first.",
  expiring: () => "A lifecycle rule of the bucket will delete the backups.",
  "no-locks": () => "The locks of the backups are not renewed.",
  "no-backup": () => "Backups are overdue.",
  "no-shard": () => "A shard is not backing up.",
  "no-access": () => "A part of the site cannot be backed up.",
  "not-covered": () => "Some accounts are not backed up.",
  "stream-not-backed-up": (who, has) => `${who} ${has} no recent backup.`,
  "not-followed": (who) => `Following of ${who} is stuck.`,
  "failed-drill": (who) => `${who} did not come back in a drill.`,
  differed: (who) => `Older backups of ${who} are not right.`,
  "slow-restore": (who) => `${who} would take too long to restore.`,
  "no-copy": () => "A copy of the backups is overdue.",
  "no-verification": () => "A verification is overdue.",
  "no-retention": () => "Old backups are not being deleted.",
  "no-drill": () => "A drill is overdue.",
};

/** A longer name would fill a phone's screen. The details have it. */
const longestName = 32;

type Named = Pick<AlarmRow, "kind" | "code" | "subject" | "account" | "accountName" | "stream">;

const streamOf = ({ account, stream }: Named): string => `${account}/${stream}`;
const isGone = ({ code }: Named): boolean => code === "vanished";

/** One short sentence about the first alarm and the others of its kind. It has no text of an error. Pure. */
export function titleOf(worst: Named, alarms: readonly Named[]): string {
  const same = alarms.filter(({ kind }) => kind === worst.kind);
  const count = new Set(same.map(streamOf)).size;
  const name = worst.stream ?? "";
  const who = count > 1 || name === "" || name.length > longestName ? countText(count, "stream") : name;
  if (same.every(({ code }) => code === "blocked")) return `A restore of ${who} has not ended.`;
  if (same.every(({ code }) => code === "unfinished" || code === "blocked"))
    return `An undo or merge of ${who} has not ended.`;
  // The deletion of a stream matters more than its earlier losses.
  if (new Set(same.filter(isGone).map(streamOf)).size === count) return `${who} ${count > 1 ? "were" : "was"} deleted.`;
  if (same.every(({ code }) => code === "tail")) return `The history of ${who} is not restored yet.`;
  if (same.every(({ code }) => code === "damaged-replica")) return `A replica of ${who} is damaged.`;
  if (worst.code === "lost-disk") return "The cluster has lost messages.";
  if (worst.kind === "failed-drill" && worst.stream === null) return "The site did not come back in a drill.";
  if (worst.kind === "no-shard") {
    const shards = same.length > 1 ? `${same.length} shards are` : `Shard ${worst.subject} is`;
    return `${shards} not backing up.`;
  }
  if (worst.kind === "no-access" && same.every(({ account }) => account !== null)) {
    const account = worst.accountName ?? worst.account ?? "";
    const isOne = count === 1 && account.length <= longestName;
    return `${isOne ? `Account ${account}` : countText(count, "account")} cannot be backed up.`;
  }
  return titles[worst.kind](who, count > 1 ? "have" : "has");
}

/** Groups alarms by their cause, worst first. `trouble`: why the repository cannot be read. Pure. */
export function problemsOf(alarms: readonly AlarmRow[], trouble?: ErrorDocument | null): readonly Problem[] {
  // Without a known cause, the same advice shows that alarms belong together. A loss in no incident has its own undo.
  const groups = Map.groupBy(alarms, ({ kind, account, stream, incident, cause, cure: hint }) =>
    kind === "history" ? (incident ?? `${account}/${stream}`) : (cause ?? hint),
  );
  const problems = [...groups].flatMap(([id, group]) => (group[0] ? [problemOf(id, group[0], group)] : []));
  if (!trouble) return problems;
  const caused = problems.find(({ cause }) => cause === trouble.message);
  const unreadable: Problem = {
    id: "repository",
    state: "wrong",
    kind: "repository",
    title: unreadableTitle,
    about: undefined,
    details: [],
    folded: caused ? [...caused.details, ...caused.folded] : [],
    cause: trouble.message,
    hint: trouble.hint,
    since: undefined,
  };
  return [unreadable, ...problems.filter((one) => one !== caused)];
}

/** "APP/ORDERS: it lost ..." becomes "APP/ORDERS lost ...". The account $G says nothing: it is a server's only one. */
const detailOf = ({ text, cause }: AlarmRow): string =>
  text
    .replace(`. Cause: ${cause}`, "")
    .replace(/^(\S+): it /, "$1 ")
    .replace(/^\$G\//, "");

function problemOf(id: string, worst: AlarmRow, group: readonly AlarmRow[]): Problem {
  const { state, kind, cause, cure: hint, account, stream } = worst;
  const isOne = group.every((one) => one.account === account && one.stream === stream);
  const streams = new Set(group.map(streamOf)).size;
  const incident = worst.incident && !isOne ? { id: worst.incident, streams } : undefined;
  const goneFirst = group.toSorted((a, b) => Number(isGone(b)) - Number(isGone(a)));
  const details = incident ? [incidentText(group)] : [...new Set(goneFirst.map(detailOf))];
  // A fold takes as much room as one detail.
  const shown = details.length > 2 ? 1 : 2;
  return {
    id,
    incident,
    ...(group.every(({ code }) => code === "tail") && { isTail: true }),
    state,
    kind,
    cause,
    hint,
    title: titleOf(worst, group),
    details: details.slice(0, shown),
    folded: details.slice(shown),
    since: group.map(({ since }) => since).sort()[0],
    about: isOne && account !== null && stream !== null ? { account, stream } : undefined,
  };
}
