import type { Finding } from "./stream-ledger.ts";

/** An alarm in `status --json`, the web API or a webhook. The first two have `state`, and the last has `severity`. */
export interface Alarm {
  readonly id: string;
  readonly kind: string;
  readonly state?: string;
  readonly severity?: string;
  readonly account: string | null;
  readonly stream: string | null;
  readonly text: string;
  readonly cure: string;
  /** Shared by the streams that were lost together. */
  readonly incident?: string;
  /** In a notification: the streams of its incident, or those that an alarm of the cluster explains. */
  readonly streams?: readonly string[];
  /** Only in the web API: the commands that the page offers by themselves. */
  readonly actions?: readonly { readonly role: string; readonly words: readonly string[] }[];
}

export interface Notification {
  readonly began?: readonly Alarm[];
  readonly ended?: readonly Alarm[];
}

export const isCritical = ({ state, severity }: Alarm): boolean => state === "wrong" || severity === "critical";

/** These are true whenever no backup could run for some time, which is no accident. */
export const isAboutLateBackups = ({ kind }: Alarm): boolean =>
  ["no-backup", "stream-not-backed-up", "no-access"].includes(kind);

/** Replays notifications: which alarms are open at the end, and which did not begin and end in turn. Pure. */
export function replayNotifications(notifications: readonly Notification[]): { open: Alarm[]; findings: Finding[] } {
  const open = new Map<string, Alarm>();
  const findings: Finding[] = [];
  for (const { began = [], ended = [] } of notifications) {
    for (const { id } of ended)
      if (!open.delete(id))
        findings.push({ invariant: 7, code: "ended-unopened", text: `"${id}" ended, but was not open` });
    for (const alarm of began) {
      if (open.has(alarm.id)) findings.push({ invariant: 7, code: "began-twice", text: `"${alarm.id}" began twice` });
      open.set(alarm.id, alarm);
    }
    for (const [incident, alarms] of Map.groupBy(began.filter(isCritical), (alarm) => alarm.incident)) {
      if (incident === undefined || alarms.length === 1) continue;
      const text = `one notification has ${alarms.length} critical alarms for incident ${incident}`;
      findings.push({ invariant: 7, code: "began-twice", text });
    }
  }
  return { open: [...open.values()], findings };
}

/** None of the `standing` ids may end in these notifications, because their causes cannot be gone. Pure. */
export function judgeEnds(
  notifications: readonly Notification[],
  standing: ReadonlySet<string>,
  why: string,
): Finding[] {
  const ended = notifications.flatMap(({ ended = [] }) => ended).filter(({ id }) => standing.has(id));
  return ended.map(({ id }) => ({ invariant: 7, code: "ended-early", text: `"${id}" ended ${why}` }));
}

/** Replaces the one alarm that a receiver has got for an accident by the alarms of `status` that it stands for. */
function unfold(alarms: readonly Alarm[], status: readonly Alarm[]): Alarm[] {
  const ownIds = new Set(alarms.map(({ id }) => id));
  const members = alarms.flatMap((alarm) => {
    const { id, text, streams } = alarm;
    if (streams === undefined || !id.includes(" and others ")) return alarm;
    const isMember = (other: Alarm): boolean =>
      other.stream === null
        ? text.includes(other.text)
        : ["history", "consumer"].includes(other.kind) && streams.includes(`${other.account}/${other.stream}`);
    const open = status.filter((other) => isCritical(other) && !ownIds.has(other.id) && isMember(other));
    return open.length > 0 ? open : alarm;
  });
  return [...new Set(members)];
}

/** Compares the critical alarms of each view with those of `status`. Pure. */
export function judgeAgreement(
  status: readonly Alarm[],
  others: Readonly<Record<string, readonly Alarm[]>>,
): Finding[] {
  const idsText = (alarms: readonly Alarm[]): string =>
    alarms
      .filter(isCritical)
      .map(({ id }) => id)
      .sort()
      .join(", ");
  return Object.entries(others)
    .filter(([, alarms]) => idsText(unfold(alarms, status)) !== idsText(status))
    .map(([view, alarms]) => ({
      invariant: 7,
      code: "views-differ",
      text: `status has [${idsText(status)}], but the ${view} has [${idsText(alarms)}]`,
    }));
}

/** Compares the number of alarms in the metrics with the alarms of the web API. A stall counts only after the RPO. Pure. */
export function judgeMetrics(shown: readonly Alarm[], count: number): Finding[] {
  const web = shown.filter(({ kind }) => kind !== "not-followed");
  if (count === web.length) return [];
  const text = `the metrics count ${count} alarms, but the web API has [${web.map(({ id }) => id).join(", ")}]`;
  return [{ invariant: 7, code: "views-differ", text }];
}

/** What the web UI offers as the recovery must restore something, and not only accept the loss or the damage. Pure. */
export function judgeRecoveryActions(web: readonly Alarm[]): Finding[] {
  return web.flatMap(({ id, actions = [] }) =>
    actions
      .filter(({ role, words }) => role === "recover" && (words[1] === "release" || words.includes("--accept-damage")))
      .map(({ words }): Finding => {
        const text = `the web UI offers "${words.join(" ")}" as the recovery from "${id}"`;
        return { invariant: 3, code: "recovery-only-accepts", text };
      }),
  );
}

export const isFindingWarning = ({ kind }: Alarm): boolean =>
  kind === "removed-messages" || kind === "skipped-messages";
