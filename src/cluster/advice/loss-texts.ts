import { Flag } from "../../hints/flag.ts";
import { capitalized, countText, nameList, readableTimes, shortNameList, timeText } from "../../text/text.ts";
import { heldAfter } from "../apply/recovery-losses.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { coverageOf } from "../plan/coverage.ts";
import { findLostStreams } from "../plan/find-lost-streams.ts";
import type { View } from "../plan/view.ts";
import { shortfalls } from "./decide.ts";

/** So many streams are named in a sentence, or get a sentence of their own. */
const shownStreams = 3;

/** The streams of failed servers, by what else has their messages. */
interface ExposedStreams {
  /** Only a backup. */
  readonly saved: readonly StreamHealth[];
  /** Nothing that Relight knows of. */
  readonly unsaved: readonly StreamHealth[];
  /** Another server. */
  readonly shared: readonly StreamHealth[];
}

const namesOf = (streams: readonly { readonly key: string }[]): string =>
  shortNameList(
    streams.map(({ key }) => key),
    shownStreams,
  );

/** What is lost if the disks of `servers` are. Pure. */
export function diskLossTexts(
  view: View,
  servers: readonly string[],
  { saved, unsaved, shared }: ExposedStreams,
): readonly string[] {
  const homesOf = (streams: readonly StreamHealth[]): readonly string[] =>
    servers.filter((name) => streams.some(({ group }) => group?.includes(name) ?? true));
  const ifDisksLost = (streams: readonly StreamHealth[]): string =>
    homesOf(streams).length === 1 ? "If the disk is lost" : "If the disks are lost";
  const onlyThere = (streams: readonly StreamHealth[]): string => {
    const definiteVerb = streams.length === 1 ? "is" : "are";
    const verb = streams.some(({ group }) => group === null) ? "may be" : definiteVerb;
    const former = [...new Set(streams.flatMap(({ movedFrom }) => movedFrom))];
    const note = former.length > 0 ? ` (no longer on ${nameList(former)})` : "";
    return `${namesOf(streams)} ${verb} stored only on ${nameList(homesOf(streams))}${note}`;
  };
  const stopped = shared.filter(({ kind }) => kind === "below-quorum");
  const lack =
    view.request.backups.length === 0
      ? `No backups were found (pass -r or ${Flag.backups})`
      : "No matching backup was found";
  return [
    ...(saved.length > 0 ? [`${onlyThere(saved)}. ${ifDisksLost(saved)}, ${afterBackupText(view, saved)}.`] : []),
    ...(unsaved.length > 0 ? [`${onlyThere(unsaved)}. ${lack}.`] : []),
    ...(stopped.length > 0
      ? [
          `${namesOf(stopped)} lost quorum. The most recent messages may exist only on ` +
            `${nameList(homesOf(stopped))}.`,
        ]
      : []),
  ];
}

/** The backup of an idle stream may be much older than the others, so its time is not theirs. */
const backupText = (streams: number, oldest: string): string =>
  streams === 1 ? `the last backup (${timeText(oldest)})` : `the last backups (oldest: ${timeText(oldest)})`;

/** "at least 20 messages newer than the last backup (2027-01-01 10:00:00 UTC) will be lost" */
function afterBackupText(view: View, streams: readonly StreamHealth[]): string {
  const coverages = streams.map(({ account, name }) => coverageOf(view, account, name));
  const [oldest = ""] = coverages.flatMap(({ backup }) => backup?.takenAt ?? []).sort();
  const lacking = coverages.reduce(
    (sum, { backup, baseline }) => sum + (baseline ? heldAfter(baseline, backup?.lastSeq ?? 0) : 0),
    0,
  );
  const messages = lacking > 0 ? `at least ${countText(lacking, "message")}` : "any messages";
  return `${messages} newer than ${backupText(streams.length, oldest)} will be lost`;
}

/** What the removal of `servers` gives up. Pure. */
export function removalLossTexts(view: View, servers: readonly string[]): readonly string[] {
  if (servers.length === 0) return [];
  const affected = view.streams.filter(({ group }) => group === null || group.some((name) => servers.includes(name)));
  const groups = Object.groupBy(affected, ({ kind, account, name }) => {
    if (kind !== "lost" && kind !== "unplaced") return "shared";
    return coverageOf(view, account, name).isOwn ? "saved" : "unsaved";
  });
  return diskLossTexts(view, servers, { saved: [], unsaved: [], shared: [], ...groups });
}

/**
 * The streams without a replica that the other texts leave out, because their servers are removed already. `servers`
 * are those whose streams have a text of their own. Pure.
 */
export function noReplicaTexts(view: View, servers: readonly string[]): readonly string[] {
  const reported = new Set(shortfalls(view).map(({ key }) => key));
  const isOnServers = ({ group }: StreamHealth): boolean => (group ?? servers).some((name) => servers.includes(name));
  const streams = findLostStreams(view)
    .flatMap(({ health }) => health ?? [])
    .filter((stream) => stream.leader === null && !reported.has(stream.key) && !isOnServers(stream));
  const { saved = [], unsaved = [] } = Object.groupBy(streams, ({ account, name }) =>
    coverageOf(view, account, name).isOwn ? "saved" : "unsaved",
  );
  const texts: string[] = [];
  if (saved.length > 0)
    texts.push(`All replicas of ${namesOf(saved)} are lost. ${capitalized(afterBackupText(view, saved))}.`);
  if (unsaved.length > 0) texts.push(`All replicas of ${namesOf(unsaved)} are lost, and no backup was found.`);
  return texts;
}

/** A loss that is accepted gets no report afterwards, so more of those are told in full. */
const shownAccepted = 12;

/** What streams have lost already, and how far the restores among `steps` reach. Pure. */
export function shortfallTexts(
  view: View,
  steps: readonly PlanStep[],
  accept: readonly string[] = [],
): readonly string[] {
  const missing = shortfalls(view);
  const { accepted = [], others = [] } = Object.groupBy(missing, ({ key }) =>
    accept.includes(key) ? "accepted" : "others",
  );
  const shown = [...accepted.slice(0, shownAccepted), ...others.slice(0, shownStreams)];
  const rest = missing.filter((one) => !shown.includes(one));
  const restores = steps.filter(({ kind, target }) => {
    return kind === "restore" && missing.some(({ key }) => key === `${target.account}/${target.stream}`);
  });
  const [oldest] = restores.flatMap((step) => step.arguments.takenAt ?? []).sort();
  const restored = namesOf(restores.map(({ target }) => ({ key: `${target.account}/${target.stream}` })));
  return [
    ...shown.map(({ text }) => `${readableTimes(text)}.`),
    ...(rest.length > 0 ? [`Also affected: ${namesOf(rest)}.`] : []),
    ...(oldest
      ? [
          `${restored} can be restored from backup. Messages published between the backup ` +
            `(${restores.length === 1 ? "" : "oldest: "}${timeText(oldest)}) and the data loss are unrecoverable.`,
        ]
      : []),
  ];
}
