import { type AlarmKind, isTailRestore } from "../../../maintenance/overview/alarm.ts";
import { incidentText, repeatedLossText } from "../../../maintenance/overview/incident-text.ts";
import { countText } from "../../../text/text.ts";
import type { AlarmRow, ErrorDocument, Notice, PageState } from "../api.ts";

/** Alarms that have one cause, and so need one thing done. */
export interface Problem {
  /** Stays the same while it lasts. */
  readonly id: string;
  /** The IDs of its alarms, or `id` if it has none. Unlike `id`, they survive when a loss joins an incident. */
  readonly memberIds: readonly string[];
  readonly state: PageState;
  /** "repository": it cannot be read. "notice": there is no alarm. Otherwise the kind of the worst alarm. */
  readonly kind: AlarmKind | "repository" | "notice";
  readonly title: string;
  /** What the alarms say, without the cause. Only a few, so that the advice fits on a phone's screen. */
  readonly details: readonly string[];
  /** What the other alarms say. */
  readonly folded: readonly string[];
  readonly cause: string | undefined;
  readonly hint: string;
  readonly actions?: AlarmRow["actions"];
  /** When the first alarm began, or that of the newest loss of one stream. */
  readonly since: string | undefined;
  /** What is affected: "APP/ORDERS", "3 streams" or "Account APP". Missing if it is about the whole site. */
  readonly scope?: string | undefined;
  /** The time of the first purge or deletion, and who requested it, if audit events were recorded. */
  readonly requestedAt?: string | undefined;
  readonly actors?: readonly string[] | undefined;
  /** Set if all of it is about one stream. */
  readonly about: { readonly account: string; readonly stream: string } | undefined;
  /** Set if it is about streams that were lost together. */
  readonly incident?: { readonly id: string; readonly streams: number } | undefined;
  /** Set if all that is missing is the history that a restore of a tail has left out. */
  readonly isTail?: true | undefined;
  /** Set if the streams have to be restored into another account, which only the command in the hint does. */
  readonly unreachableAccount?: true | undefined;
}

export const unreadableTitle = "Cannot read the repository.";

/** `who`: one stream by its name, or a number of streams. `has` agrees with it. */
const titles: Readonly<Record<AlarmKind, (who: string, has: string) => string>> = {
  history: (who) => `Data loss in ${who}.`,
  consumer: (who) => `A consumer of ${who} is skipping messages.`,
  "expired-backlog": (who) => `A consumer of ${who} missed messages that a limit removed.`,
  "removed-messages": (who) => `Messages may be missing from ${who}.`,
  "skipped-messages": (who, has) => `${has === "has" ? "A consumer" : "Consumers"} of ${who} may have missed messages.`,
  site: () => "Cannot determine which site the servers belong to.",
  unencrypted: () => "Backups are stored unencrypted.",
  "set-aside": (who) => `Set-aside snapshots may have messages that are missing from ${who}.`,
  cluster: () => "The cluster is unhealthy.",
  damaged: () => "The repository is damaged.",
  unreadable: () => "The storage backend denied read access to the backup data.",
  archived: () => "Backups are in archive storage and must be thawed before a restore.",
  expiring: () => "A bucket lifecycle rule will delete the backups.",
  "no-locks": () => "Object locks on the backups are not being renewed.",
  "no-backup": () => "Backups are overdue.",
  "no-shard": () => "A shard is not running backups.",
  "no-access": () => "Part of the site cannot be backed up.",
  "not-covered": () => "Some accounts are not backed up.",
  "stream-not-backed-up": (who, has) => `${who} ${has} no recent backup.`,
  "not-followed": (who) => `Continuous backup of ${who} is stalled.`,
  "failed-drill": (who) => `The restore drill of ${who} failed.`,
  differed: (who) => `Older backups of ${who} do not match the server.`,
  "slow-restore": (who) => `Restoring ${who} would exceed the RTO.`,
  "no-copy": () => "An off-site copy is overdue.",
  "no-verification": () => "Repository verification is overdue.",
  "no-retention": () => "Old backups are not being deleted.",
  "no-drill": () => "A restore drill is overdue.",
};

/** A longer name would fill a phone's screen. The details have it. */
const longestName = 32;

type Named = Pick<AlarmRow, "kind" | "code" | "subject" | "account" | "accountName" | "stream" | "unreachableAccount">;

const streamOf = ({ account, stream }: Named): string => `${account}/${stream}`;
const isGone = ({ code }: Named): boolean => code === "vanished";

/** One short sentence about the first alarm and the others of its kind. It has no text of an error. Pure. */
export function titleOf(worst: Named, alarms: readonly Named[], label = worst.stream ?? ""): string {
  const same = alarms.filter((alarm) => alarm.kind === worst.kind && isTailRestore(alarm) === isTailRestore(worst));
  const count = new Set(same.map(streamOf)).size;
  const name = worst.stream ?? "";
  const who = count > 1 || name === "" || name.length > longestName ? countText(count, "stream") : label;
  if (same.every(({ code }) => code === "blocked")) return `A restore of ${who} did not finish.`;
  if (same.every(({ code }) => code === "unfinished" || code === "blocked"))
    return `An undo or merge of ${who} did not finish.`;
  if (worst.unreachableAccount) return `Account ${worst.accountName ?? worst.account} can no longer be reached.`;
  // The deletion of a stream matters more than its earlier losses.
  if (new Set(same.filter(isGone).map(streamOf)).size === count) return `${who} ${count > 1 ? "were" : "was"} deleted.`;
  if (isTailRestore(worst)) return `Older messages of ${who} have not been restored yet.`;
  if (same.every(({ code }) => code === "damaged-replica")) return `A replica of ${who} is damaged.`;
  if (worst.code === "lost-disk") return "The cluster has lost messages.";
  if (worst.kind === "failed-drill" && worst.stream === null) return "The full-site restore drill failed.";
  if (worst.kind === "no-shard") {
    const shards = same.length > 1 ? `${same.length} shards are` : `Shard ${worst.subject} is`;
    return `${shards} not running backups.`;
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
    memberIds: ["repository"],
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
  // Of several losses of a stream, Undo restores the newest. So the summary, the time and the user are those of that one.
  const isOfOneLoss = kind === "history" && isOne;
  const byTime = isOfOneLoss ? group.toSorted((a, b) => b.since.localeCompare(a.since)) : group;
  const goneFirst = byTime.toSorted((a, b) => Number(isGone(b)) - Number(isGone(a)));
  const described = isOfOneLoss ? goneFirst.slice(0, 1) : group;
  const details = incident ? [incidentText(group)] : [...new Set(goneFirst.map(detailOf))];
  const losses = isOfOneLoss && !group.some(isGone) ? byTime.filter((alarm) => !isTailRestore(alarm)) : [];
  if (losses.length > 1) details[0] = `${repeatedLossText(losses)}. Latest: ${details[0]}`;
  // A fold takes as much room as one detail.
  const shown = details.length > 2 ? 1 : 2;
  const audits = described.flatMap(({ audit }) => audit ?? []);
  return {
    id,
    memberIds: group.map((alarm) => alarm.id),
    incident,
    ...(group.every(isTailRestore) && { isTail: true }),
    ...(worst.unreachableAccount && { unreachableAccount: true }),
    state,
    kind,
    cause,
    hint,
    actions: worst.actions,
    title: titleOf(worst, group),
    details: details.slice(0, shown),
    folded: details.slice(shown),
    since: described.map(({ since }) => since).sort()[0],
    scope: describeScope(group),
    requestedAt: audits.map(({ at }) => at).sort()[0],
    actors: [
      ...new Set(
        audits.flatMap(({ client }) =>
          client.leaf === undefined
            ? client.user || client.name || client.host || []
            : `leaf node link ${client.leaf}`.trim(),
        ),
      ),
    ],
    about: isOne && account !== null && stream !== null ? { account, stream } : undefined,
  };
}

function describeScope(alarms: readonly AlarmRow[]): string | undefined {
  const accounts = new Set<string>();
  const streams = new Set<string>();
  for (const { account, accountName = account, stream, streams: affected = [] } of alarms) {
    if (stream !== null) streams.add(`${accountName}/${stream}`);
    else if (accountName !== null) accounts.add(accountName);
    for (const key of affected) streams.add(key);
  }
  if (accounts.size > 1) return countText(accounts.size, "account");
  if (accounts.size === 1) return `Account ${[...accounts][0]}`;
  return streams.size > 1 ? countText(streams.size, "stream") : [...streams][0]?.replace(/^\$G\//, "");
}

/** Pure. */
export const noticeProblem = ({ title, text, hint }: Notice): Problem => ({
  id: title,
  memberIds: [title],
  state: "late",
  kind: "notice",
  title,
  details: text ? [text] : [],
  folded: [],
  cause: undefined,
  hint,
  since: undefined,
  about: undefined,
});
